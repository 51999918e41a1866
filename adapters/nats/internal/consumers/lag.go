package consumers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"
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
}

// Lag says how far a consumer is behind its stream.
type Lag struct {
	Stream       int64  `json:"stream,omitempty"`  // the ID of an account's stream; 0 for the shared one
	Account      string `json:"account,omitempty"` // of that stream
	Name         string `json:"name"`
	Durable      bool   `json:"durable"`
	Pending      uint64 `json:"pending"`                 // messages that it has not got yet
	AckPending   int    `json:"ack_pending"`             // that it has got, and not acknowledged
	Redelivered  int    `json:"redelivered"`             // those of them that it has got more than once
	LastDelivery int64  `json:"last_delivery,omitempty"` // milliseconds since 1970
	Owner        string `json:"owner,omitempty"`         // the account of its stream, or the one that has declared it
	State        string `json:"state,omitempty"`         // at the monitor's last check; "" if it was well
	MissedAt     int64  `json:"missed_at,omitempty"`     // when it may have missed changes, in milliseconds since 1970
}

func (l *Lag) total() uint64 { return l.Pending + uint64(l.AckPending) }

// Listing has the consumers that a viewer may see, those that lag most first.
type Listing struct {
	Consumers []Lag  `json:"consumers"`
	Note      string `json:"note,omitempty"` // why consumers are missing
}

// List returns the consumers that a viewer may see.
func (in *Inspector) List(ctx context.Context, v Viewer) Listing { return in.list(ctx, v, selection{}) }

// streamsOf returns the selected streams in which a viewer may see consumers.
func (in *Inspector) streamsOf(ctx context.Context, v Viewer, which selection) ([]Stream, error) {
	streams, err := in.Streams(ctx)
	return slices.DeleteFunc(streams, func(s Stream) bool {
		visible := v.All || s.ID == 0 && (v.Shared || len(v.Accounts) > 0 && in.Names != nil) || slices.Contains(v.Streams, s.ID)
		return !visible || which.Stream != nil && *which.Stream != s.ID
	}), err
}

func (in *Inspector) list(ctx context.Context, v Viewer, which selection) Listing {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	streams, err := in.streamsOf(ctx, v, which)
	if err != nil {
		return Listing{Consumers: []Lag{}, Note: err.Error()}
	}
	found := make([][]Lag, len(streams))
	var listing errgroup.Group
	listing.SetLimit(parallelStreams)
	for i, s := range streams {
		listing.Go(func() error {
			all, err := in.listStream(ctx, s, v)
			found[i] = slices.DeleteFunc(all, func(l Lag) bool { return which.Name != "" && l.Name != which.Name })
			return err
		})
	}
	var list Listing
	if err := listing.Wait(); err != nil {
		list.Note = "some consumers cannot be read now: " + err.Error()
	}
	list.Consumers = append([]Lag{}, slices.Concat(found...)...)
	slices.SortFunc(list.Consumers, func(a, b Lag) int {
		return cmp.Or(cmp.Compare(b.total(), a.total()), cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.Name, b.Name))
	})
	if len(list.Consumers) > maxListed {
		list.Consumers, list.Note = list.Consumers[:maxListed], cmp.Or(list.Note, "the list has only the consumers that lag most")
	}
	return list
}

// listStream returns the consumers of a stream that a viewer may see. With an error, it returns those that have answered.
func (in *Inspector) listStream(ctx context.Context, s Stream, v Viewer) (lags []Lag, err error) {
	now, err := in.read(ctx, s)
	if err != nil {
		return nil, err
	}
	var declared map[string]declaration
	if s.ID == 0 && in.Names != nil && len(now.consumers) > 0 && (v.All || len(v.Accounts) > 0) {
		declared, err = in.Names.current(ctx, now.consumers)
		if err != nil && !v.All && !v.Shared { // the others only lack the owners
			return nil, err
		}
	}
	last := in.Monitor.last(s.ID)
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
	if now.silent > 0 {
		return lags, fmt.Errorf("%d of a stream do not answer", now.silent)
	}
	return lags, nil
}

// reading holds the state of a stream and of its consumers. It is zero for a stream without consumers.
type reading struct {
	source    jetstream.Stream
	stream    *jetstream.StreamInfo
	consumers []*jetstream.ConsumerInfo
	silent    int // further consumers, which have not answered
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
	if err != nil || len(r.consumers) >= r.stream.State.Consumers {
		return r, err
	}
	names, err := listNames(ctx, stream)
	r.silent = max(0, len(names)-len(r.consumers))
	return r, err
}
