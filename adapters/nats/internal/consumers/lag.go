package consumers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/sdk"
)

// maxListed limits the consumers that one viewer gets.
const maxListed = 2000

// listTimeout outlasts the 4 s for which NATS waits for a consumer without a leader, and stays below the server's timeout.
const listTimeout = 4500 * time.Millisecond

// Viewer says whose consumers a listing has.
type Viewer struct {
	All      bool     // those of every stream
	Shared   bool     // all of the shared stream
	Accounts []string // those that these accounts have declared on the shared stream
	Streams  []int64  // those of these streams of accounts
	Login    string   // the client's account, for the log

	Who []sdk.Identity `json:"-"` // the client's login, whose subscriptions the core chooses; nil for the frontend's own
}

// Lag says how far a subscription is behind the change log, or a JetStream consumer behind its stream.
type Lag struct {
	Stream       int64  `json:"stream,omitempty"`  // the ID of an account's stream; 0 for the shared one, and for a subscription
	Account      string `json:"account,omitempty"` // of that stream, or of the subscription
	Name         string `json:"name"`
	Durable      bool   `json:"durable"`
	Pending      uint64 `json:"pending"`                 // messages that it has not got yet
	AckPending   int    `json:"ack_pending"`             // that it has got, and not acknowledged
	Redelivered  int    `json:"redelivered"`             // those of them that it has got more than once; a subscription counts only the oldest
	LastDelivery int64  `json:"last_delivery,omitempty"` // milliseconds since 1970
	Owner        string `json:"owner,omitempty"`         // that account, or the one that has declared it
	State        string `json:"state,omitempty"`         // "" if it is well; of a consumer, at the monitor's last check
	MissedAt     int64  `json:"missed_at,omitempty"`     // when a consumer may have missed changes, in milliseconds since 1970

	// Only a subscription has these.
	ID         int64    `json:"id,omitempty"`
	Paths      []string `json:"paths,omitempty"`
	Limit      []string `json:"limit,omitempty"` // the paths of its token
	Pool       bool     `json:"pool,omitempty"`
	Zxid       int64    `json:"zxid,omitempty"`        // with which it continues
	Deliveries int      `json:"deliveries,omitempty"`  // of the oldest unacknowledged change
	OldestPath string   `json:"oldest_path,omitempty"` // of that change
}

func (l *Lag) total() uint64 { return l.Pending + uint64(l.AckPending) }

// Listing has the subscriptions and consumers that a viewer may see, those that lag most first.
type Listing struct {
	Consumers       []Lag          `json:"consumers"`
	Note            string         `json:"note,omitempty"`             // why the list is incomplete
	MissingReplicas map[string]int `json:"missing_replicas,omitempty"` // of the viewer's streams and their consumers, by server
}

// sort puts the consumers that do not answer first, and then those that lag most. It drops those beyond maxListed.
func (l *Listing) sort() {
	rank := func(c Lag) uint64 {
		if c.State == noAnswer {
			return math.MaxUint64
		}
		return c.total()
	}
	slices.SortFunc(l.Consumers, func(a, b Lag) int {
		return cmp.Or(cmp.Compare(rank(b), rank(a)), cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	if len(l.Consumers) > maxListed {
		l.Consumers = l.Consumers[:maxListed]
		l.Note = cmp.Or(l.Note, "the list has only the consumers that lag most")
	}
}

// streamsOf returns the selected streams in which a viewer may see consumers.
func (in *Inspector) streamsOf(ctx context.Context, v Viewer, which selection) ([]Stream, error) {
	streams, err := in.Streams(ctx)
	return slices.DeleteFunc(streams, func(s Stream) bool {
		visible := v.All || s.ID == 0 && (v.Shared || len(v.Accounts) > 0 && in.Names != nil) || slices.Contains(v.Streams, s.ID)
		return !visible || which.Stream != nil && *which.Stream != s.ID
	}), err
}

// list returns the selected JetStream consumers that a viewer may see, in any order.
func (in *Inspector) list(ctx context.Context, v Viewer, which selection) Listing {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	streams, err := in.streamsOf(ctx, v, which)
	if err != nil {
		return Listing{Note: err.Error()}
	}
	found := make([][]Lag, len(streams))
	var last []checked
	var listing errgroup.Group
	listing.SetLimit(parallelStreams)
	for i, s := range streams {
		last = append(last, in.Monitor.last(s.ID))
		listing.Go(func() error {
			all, err := in.listStream(ctx, s, v)
			found[i] = slices.DeleteFunc(all, func(l Lag) bool { return which.Name != "" && l.Name != which.Name })
			return err
		})
	}
	err = listing.Wait()
	list := Listing{Consumers: slices.Concat(found...), MissingReplicas: missingReplicas(last)}
	if err = cmp.Or(silenceIn(list.Consumers), err); err != nil {
		list.Note = "some consumers cannot be read now: " + err.Error()
	}
	return list
}

// silenceIn returns an error that names the first consumer that does not answer, or nil.
func silenceIn(all []Lag) error {
	silent := slices.DeleteFunc(slices.Clone(all), func(l Lag) bool { return l.State != noAnswer })
	switch len(silent) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("%q does not answer", silent[0].Name)
	}
	return fmt.Errorf("%q and %d more do not answer", silent[0].Name, len(silent)-1)
}

// listStream returns the consumers of a stream that a viewer may see. If the stream does not answer, it returns the error
// and the consumers of the last check.
func (in *Inspector) listStream(ctx context.Context, s Stream, v Viewer) (lags []Lag, err error) {
	last := in.Monitor.last(s.ID)
	now, unreadable := in.read(ctx, s)
	if unreadable != nil {
		now = reading{silent: slices.Collect(maps.Keys(last.owners))}
	}
	var declared map[string]declaration
	if s.ID == 0 && in.Names != nil && len(now.consumers) > 0 && (v.All || len(v.Accounts) > 0) {
		declared, err = in.Names.current(ctx, now.consumers)
		if err != nil && !v.All && !v.Shared { // the others only lack the owners
			return nil, err
		}
	}
	for _, c := range now.consumers {
		lag := Lag{
			Stream: s.ID, Account: s.Account, Name: c.Name, Durable: c.Config.Durable != "",
			Pending: c.NumPending, AckPending: c.NumAckPending, Redelivered: c.NumRedelivered,
			Owner: cmp.Or(s.Account, declared[c.Name].accountAmong(v.Accounts, c.Name)),
		}
		if v.All {
			lag.Owner = cmp.Or(lag.Owner, in.Monitor.owners.find(declared[c.Name]))
		} else if lag.Owner == "" && !v.Shared {
			continue
		}
		if c.Delivered.Last != nil {
			lag.LastDelivery = c.Delivered.Last.UnixMilli()
		}
		if r, known := last.find(c); known {
			lag.State = r.state
		}
		if at := missedAt(ctx, in.Prefix, now.source, c); !at.IsZero() {
			lag.MissedAt = at.UnixMilli()
			lag.State = cmp.Or(lag.State, missedChanges) // an old loss must not hide that the next one is near
		}
		lags = append(lags, lag)
	}
	for _, name := range now.silent {
		lag := Lag{Stream: s.ID, Account: s.Account, Name: name, Durable: true, Owner: s.Account, State: noAnswer}
		if owner := last.owners[name]; s.ID == 0 && (v.All || slices.Contains(v.Accounts, owner)) {
			lag.Owner = owner
		}
		if lag.Owner != "" || v.All || v.Shared {
			lags = append(lags, lag)
		} else if last.owners[name] == "" { // it may be the viewer's
			unreadable = cmp.Or(unreadable, errors.New("a consumer of the shared stream does not answer"))
		}
	}
	return lags, unreadable
}

// reading holds the state of a stream and of its consumers. It is zero for a stream without consumers.
type reading struct {
	source    jetstream.Stream
	stream    *jetstream.StreamInfo
	consumers []*jetstream.ConsumerInfo
	silent    []string // the sorted names of further consumers, which have not answered
}

func (in *Inspector) read(ctx context.Context, s Stream) (reading, error) {
	stream, err := s.JetStream.Stream(ctx, in.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) { // it is new, or rests
		return reading{}, nil
	}
	if err != nil || stream.CachedInfo().State.Consumers == 0 {
		return reading{}, err
	}
	r := reading{source: stream, stream: stream.CachedInfo()}
	r.consumers, err = listConsumers(ctx, stream)
	r.consumers = slices.DeleteFunc(r.consumers, func(c *jetstream.ConsumerInfo) bool {
		return c.Cluster != nil && c.Cluster.Name != "" && c.Cluster.Leader == ""
	})
	if err != nil || len(r.consumers) >= r.stream.State.Consumers {
		return r, err
	}
	names, err := listNames(ctx, stream)
	for _, c := range r.consumers {
		delete(names, c.Name)
	}
	r.silent = slices.Sorted(maps.Keys(names))
	return r, err
}
