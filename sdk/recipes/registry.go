package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Registry tells where the instances of services are. An instance is there while its session lives and, with a Check,
// while it is healthy. Others see one that has died for up to its session time-out.
//
// The nodes are those of Curator's service discovery, with the metadata as payload.
type Registry struct {
	Client *client.Client
	Path   string // the node that has a child for each service; made when missing

	// Check, when set, tells whether the program is healthy. It is called three times in each TTL. When it has not succeeded
	// for TTL, others do not see the instance until it succeeds again.
	Check func(ctx context.Context) error
	TTL   time.Duration // 0: 30 s
}

// defaultTTL is that of an instance with a check.
const defaultTTL = 30 * time.Second

// Instance is one place where a service is.
type Instance struct {
	Service    string
	ID         string // unique in its service
	Address    string
	Port       int
	Metadata   map[string]string
	Registered time.Time // set by Announce
}

// instanceJSON is an instance as Curator writes it.
type instanceJSON struct {
	Name       string          `json:"name"`
	ID         string          `json:"id"`
	Address    string          `json:"address"`
	Port       *int            `json:"port"`
	SSLPort    *int            `json:"sslPort"`
	Payload    json.RawMessage `json:"payload"`
	Registered int64           `json:"registrationTimeUTC"`
	Type       string          `json:"serviceType"`
	URI        json.RawMessage `json:"uriSpec"`
}

func (i *Instance) encode() ([]byte, error) {
	payload, err := json.Marshal(i.Metadata)
	if err != nil {
		return nil, err
	}
	return json.Marshal(instanceJSON{
		Name: i.Service, ID: i.ID, Address: i.Address, Port: &i.Port, Payload: payload,
		Registered: i.Registered.UnixMilli(), Type: "DYNAMIC",
	})
}

// decodeInstance reads a node. Metadata of other programs that is no map of texts is left out.
func decodeInstance(data []byte) (Instance, error) {
	var j instanceJSON
	if err := json.Unmarshal(data, &j); err != nil {
		return Instance{}, err
	}
	i := Instance{Service: j.Name, ID: j.ID, Address: j.Address, Registered: time.UnixMilli(j.Registered)}
	if j.Port != nil {
		i.Port = *j.Port
	}
	if json.Unmarshal(j.Payload, &i.Metadata) != nil {
		i.Metadata = nil
	}
	delete(i.Metadata, "@class") // Curator adds the Java type of the payload
	return i, nil
}

func (r *Registry) group(service string) *Group {
	return &Group{Client: r.Client, Path: sdk.JoinPath(r.Path, service)}
}

// Announce shows an instance to others until ctx ends, which is no error, or the session is over. When the instance may
// have been lost for others, Announce shows it again.
func (r *Registry) Announce(ctx context.Context, instance Instance) error {
	for {
		if r.Check != nil {
			if err := r.recover(ctx); err != nil {
				return ended(ctx, err)
			}
		}
		instance.Registered = time.Now()
		data, err := instance.encode()
		if err != nil {
			return fmt.Errorf("announce %s: %w", instance.Service, err)
		}
		hold, err := r.group(instance.Service).Join(ctx, instance.ID, data)
		if err != nil {
			return ended(ctx, err)
		}
		err = hold.during(ctx, func(ctx context.Context, _ int64) error { return r.keepHealthy(ctx) })
		if ctx.Err() != nil || over(err) || r.Client.Err() != nil {
			return ended(ctx, err)
		}
		if lost := hold.Check(); lacksRole(lost) { // the next hold would end at once
			return lost
		}
	}
}

// ended is nil when ctx has ended, and the error else.
func ended(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (r *Registry) ttl() time.Duration {
	if r.TTL > 0 {
		return r.TTL
	}
	return defaultTTL
}

// recover waits until the program is healthy.
func (r *Registry) recover(ctx context.Context) error {
	for !r.healthy(ctx) {
		select {
		case <-time.After(r.ttl() / 3):
		case <-ctx.Done():
			return ctx.Err()
		case <-r.Client.Done():
			return r.Client.Err()
		}
	}
	return nil
}

// healthy calls Check, and waits for it for a third of the TTL.
func (r *Registry) healthy(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, r.ttl()/3)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- r.Check(ctx) }()
	select {
	case err := <-result:
		return err == nil
	case <-ctx.Done():
		return false
	}
}

// keepHealthy returns when ctx ends, or when the program has not been healthy for the TTL.
func (r *Registry) keepHealthy(ctx context.Context) error {
	if r.Check == nil {
		<-ctx.Done()
		return ctx.Err()
	}
	for {
		valid, cancel := context.WithTimeout(ctx, r.ttl())
		renewed := r.awaitSuccess(valid)
		cancel()
		if !renewed {
			return ctx.Err()
		}
	}
}

// awaitSuccess calls Check after each third of the TTL, and reports whether it succeeded before ctx ended.
func (r *Registry) awaitSuccess(ctx context.Context) bool {
	for {
		select {
		case <-time.After(r.ttl() / 3):
		case <-ctx.Done():
			return false
		}
		if r.healthy(ctx) {
			return true
		}
	}
}

// Instances are those of a service, sorted by ID.
func (r *Registry) Instances(ctx context.Context, service string) ([]Instance, error) {
	members, err := r.group(service).Members(ctx)
	if err != nil {
		return nil, err
	}
	return decodeInstances(members), nil
}

// Follow yields the instances of a service, and again whenever one has come, gone or changed. It ends with an error: that
// of ctx, or why the session is over.
func (r *Registry) Follow(ctx context.Context, service string) iter.Seq2[[]Instance, error] {
	return func(yield func([]Instance, error) bool) {
		for members, err := range r.group(service).Follow(ctx) {
			if !yield(decodeInstances(members), err) {
				return
			}
		}
	}
}

// decodeInstances leaves out nodes that are no instances.
func decodeInstances(members []Member) []Instance {
	var all []Instance
	for _, m := range members {
		if i, err := decodeInstance(m.Data); err == nil {
			all = append(all, i)
		}
	}
	return all
}

// Services are the names of the services that have or had instances, sorted.
func (r *Registry) Services(ctx context.Context) ([]string, error) {
	names, _, err := r.Client.Children(ctx, r.Path)
	if errors.Is(err, sdk.CodeNoNode) {
		return nil, nil
	}
	slices.Sort(names)
	return names, err
}
