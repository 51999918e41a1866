package consumers

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	maxQueued      = 1024 // declarations that wait; further ones are not noted
	maxRequest     = 64 << 10
	maxNodes       = 2000 // twice the consumers of the shared stream
	replacedMemory = 7 * 24 * time.Hour

	maxCreationDelay = 200 * time.Millisecond // the last pause before a consumer counts as refused
)

// declaration says what an account has last asked of a consumer. Every user may read it, so it has only hashes.
type declaration struct {
	Account  string    `json:"account"`
	Filters  string    `json:"filters"`
	Created  time.Time `json:"created,omitzero"`  // of the consumer; a later one of the same name has another time
	Replaced time.Time `json:"replaced,omitzero"` // when an account has last changed filters that it had not declared
	Unowned  bool      `json:"unowned,omitempty"` // no account had declared those filters
	Readers  []string  `json:"readers,omitempty"` // the other accounts that have read from the consumer

	reader       string       // the hash of an account that only reads; then Account is ""
	consumer, by string       // the names, for the log
	onlyNew      bool         // NATS refuses the request if the consumer has other settings
	before       *declaration // what the census knew when the request came, or nil
}

// after returns d as it follows the last declaration of that name, which may be zero, and whether that needs a write.
func (d declaration) after(last declaration) (_ declaration, differs bool) {
	if last.Created.Equal(d.Created) {
		d.Readers = last.Readers
	} else {
		last = declaration{Created: d.Created}
	}
	if d.reader != "" {
		last.consumer, last.Readers = d.consumer, append(slices.Clip(d.Readers), d.reader)
		return last, d.reader != last.Account && !slices.Contains(d.Readers, d.reader)
	}
	stored := last.Account != ""
	if !stored {
		if d.before == nil || !d.before.Created.Equal(d.Created) {
			return d, true
		}
		last = *d.before
	}
	switch {
	case d.Filters == last.Filters:
		return d, !stored
	case d.onlyNew && d.Account != last.Account:
		return d, false
	case d.Account == last.Account:
		d.Replaced, d.Unowned = last.Replaced, last.Unowned
	default:
		d.Replaced, d.Unowned = time.Now().UTC(), !stored
	}
	return d, true
}

// problem says when an account has replaced the consumer that was created at a time, or returns "".
func (d declaration) problem(created time.Time) string {
	const remedy = "give each account its own stream with 'grove stream set', or each consumer its own name"
	switch at := d.Replaced.Format(time.RFC3339); {
	case time.Since(d.Replaced) > replacedMemory || d.Replaced.Before(created) && !d.Created.Equal(created):
		return ""
	case d.Unowned:
		return "an account changed its filters at " + at + ", and its earlier user is unknown: if that is another program, " + remedy
	default:
		return "another account replaced it at " + at + ": " + remedy
	}
}

// Names keeps a declaration for each durable consumer of the shared stream, in a node below dir that is named by a hash.
type Names struct {
	host   sdk.Host
	dir    string
	stream string
	log    *slog.Logger
	queue  chan declaration
	census census
	unused atomic.Pointer[time.Time] // when isUsed has last found no declaration
}

// NewNames returns the names of a stream's consumers. The host writes the adapter's own nodes.
func NewNames(host sdk.Host, dir, stream string, log *slog.Logger) *Names {
	return &Names{host: host, dir: dir, stream: stream, log: log, queue: make(chan declaration, maxQueued)}
}

func digest(parts ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", parts))
	return hex.EncodeToString(sum[:12])
}

func (n *Names) path(consumer string) string { return n.dir + "/" + digest(consumer) }

// Declare takes an account's request to create or update a consumer. It does not wait.
func (n *Names) Declare(account string, body []byte) {
	var request struct {
		Stream string `json:"stream_name"`
		Config jetstream.ConsumerConfig
		Action string
	}
	if len(body) > maxRequest || json.Unmarshal(body, &request) != nil || request.Stream != n.stream || request.Config.Durable == "" {
		return
	}
	name := request.Config.Durable
	n.enqueue(declaration{
		Account: digest(name, account), Filters: filtersOf(request.Config),
		consumer: name, by: account, onlyNew: request.Action == "create", before: n.census.find(name),
	})
}

// Run stores the declarations until ctx ends. JetStream reaches the shared stream.
func (n *Names) Run(ctx context.Context, js jetstream.JetStream) {
	var counting sync.WaitGroup
	defer counting.Wait()
	counting.Go(func() {
		if err := n.census.run(ctx, js, n.stream); err != nil {
			n.log.Debug("the consumers that no account has declared are not known", "error", err)
		}
	})
	for {
		select {
		case d := <-n.queue:
			err := n.store(ctx, js, d)
			if err != nil {
				n.log.Debug("the account that has declared a consumer is not noted", "consumer", d.consumer, "error", err)
			}
			if err != nil && d.reader != "" && !errors.Is(err, jetstream.ErrConsumerNotFound) && !errors.Is(err, sdk.CodeNoAuth) {
				n.enqueue(d) // a view reports each reader only once
			}
			sleep.For(ctx, jsapi.MinRetryDelay) // so a client cannot cause many writes
		case <-ctx.Done():
			return
		}
	}
}

func (n *Names) store(ctx context.Context, js jetstream.JetStream, d declaration) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	info, err := n.awaitConsumer(ctx, js, d.consumer)
	if err != nil {
		return err
	}
	if info.Config.Durable == "" {
		return nil
	}
	d.Created = info.Created
	if d.before != nil && !d.onlyNew && d.before.Filters == filtersOf(info.Config) {
		d.before = nil // the census was faster than Declare, and has seen the result of this request or a later one
	}
	session, err := treeclient.Open(ctx, n.host)
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	for {
		err := n.update(ctx, session, js, d)
		if !errors.Is(err, sdk.CodeNodeExists) && !errors.Is(err, sdk.CodeBadVersion) { // otherwise another member was faster
			return err
		}
	}
}

// awaitConsumer returns the state of a consumer. It waits a moment for one that is missing, because NATS gets the request
// at the same time as Declare.
func (n *Names) awaitConsumer(ctx context.Context, js jetstream.JetStream, name string) (*jetstream.ConsumerInfo, error) {
	for delay := jsapi.MinRetryDelay; ; delay *= 2 {
		var c interface {
			CachedInfo() *jetstream.ConsumerInfo
		}
		c, err := js.Consumer(ctx, n.stream, name)
		if errors.Is(err, jetstream.ErrNotPullConsumer) {
			c, err = js.PushConsumer(ctx, n.stream, name)
		}
		if err == nil {
			return c.CachedInfo(), nil
		}
		if !errors.Is(err, jetstream.ErrConsumerNotFound) || delay > maxCreationDelay || !sleep.For(ctx, delay) {
			return nil, err
		}
	}
}

// update writes the declaration of a consumer if it differs from the stored one.
func (n *Names) update(ctx context.Context, session *treeclient.Session, js jetstream.JetStream, d declaration) error {
	node, err := session.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: n.path(d.consumer)})
	missing := errors.Is(err, sdk.CodeNoNode)
	if err != nil && !missing {
		return err
	}
	var last declaration
	_ = json.Unmarshal(node.Data, &last) // only adapters write the node
	d, differs := d.after(last)
	if !differs {
		return nil
	}
	if d.Replaced.After(last.Replaced) {
		n.log.Warn("an account replaces a NATS consumer that it has not declared: give each its own stream with 'grove stream set'",
			"consumer", d.consumer, "account", d.by)
	}
	if missing {
		return n.add(ctx, session, js, d)
	}
	data, _ := json.Marshal(d) // cannot fail
	_, err = session.Do(ctx, sdk.Op{Kind: sdk.OpSetData, Path: n.path(d.consumer), Data: data, Version: node.Stat.Version})
	return err
}

// add creates the node of a consumer. At the limit it first deletes those of the consumers that are gone.
func (n *Names) add(ctx context.Context, session *treeclient.Session, js jetstream.JetStream, d declaration) error {
	nodes, err := session.Do(ctx, sdk.Op{Kind: sdk.OpGetChildren, Path: n.dir})
	if errors.Is(err, sdk.CodeNoNode) {
		err = session.CreateParents(ctx, n.path(d.consumer))
	} else if len(nodes.Children) >= maxNodes {
		err = n.dropUnused(ctx, session, js, nodes.Children)
	}
	if err != nil {
		return err
	}
	data, _ := json.Marshal(d) // cannot fail
	_, err = session.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: n.path(d.consumer), Data: data, ACL: sdk.OpenACL()})
	return err
}

func (n *Names) dropUnused(ctx context.Context, session *treeclient.Session, js jetstream.JetStream, nodes []string) error {
	stream, err := js.Stream(ctx, n.stream)
	if err != nil {
		return err
	}
	names, err := listNames(ctx, stream)
	if err != nil {
		return err
	}
	used := map[string]bool{}
	for name := range names {
		used[digest(name)] = true
	}
	var deletes []sdk.Op
	for _, node := range nodes {
		if !used[node] {
			deletes = append(deletes, sdk.Op{Kind: sdk.OpDelete, Path: n.dir + "/" + node, Version: sdk.AnyVersion})
		}
	}
	_, err = session.CallAll(ctx, deletes...)
	return err
}

// read returns the declarations of some consumers, by their names.
func (n *Names) read(ctx context.Context, consumers []*jetstream.ConsumerInfo) (map[string]declaration, error) {
	session, err := treeclient.Open(ctx, treeclient.WithoutIdentity(n.host))
	if err != nil {
		return nil, err
	}
	defer session.Close(ctx)
	var reads []sdk.Op
	for _, c := range consumers {
		reads = append(reads, sdk.Op{Kind: sdk.OpGetData, Path: n.path(c.Name)})
	}
	replies, err := session.CallAll(ctx, reads...)
	declared := map[string]declaration{}
	for i, reply := range replies {
		var d declaration
		if json.Unmarshal(reply.Result.Data, &d) == nil {
			declared[consumers[i].Name] = d
		}
	}
	return declared, err
}

// current is like read, but leaves out the declarations of earlier consumers with the same names.
func (n *Names) current(ctx context.Context, consumers []*jetstream.ConsumerInfo) (map[string]declaration, error) {
	declared, err := n.read(ctx, consumers)
	for _, c := range consumers {
		if !declared[c.Name].Created.Equal(c.Created) {
			delete(declared, c.Name)
		}
	}
	return declared, err
}
