package consumers

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"
)

// maxListed limits the consumers that one viewer gets.
const maxListed = 2000

// Viewer says whose consumers a listing has.
type Viewer struct {
	All      bool     // those of every stream
	Shared   bool     // all of the shared stream
	Accounts []string // those that these accounts have declared on the shared stream
	Streams  []int64  // those of these streams of accounts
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
}

func (l *Lag) total() uint64 { return l.Pending + uint64(l.AckPending) }

// Listing has the consumers that a viewer may see, those that lag most first.
type Listing struct {
	Consumers []Lag  `json:"consumers"`
	Note      string `json:"note,omitempty"` // why consumers are missing
}

// List returns the consumers of some streams that a viewer may see.
func (in *Inspector) List(ctx context.Context, streams []Stream, v Viewer) Listing {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	found := make([][]Lag, len(streams))
	var listing errgroup.Group
	listing.SetLimit(parallelStreams)
	for i, s := range streams {
		if v.All || s.ID == 0 && (v.Shared || len(v.Accounts) > 0 && in.Names != nil) || slices.Contains(v.Streams, s.ID) {
			listing.Go(func() (err error) {
				found[i], err = in.listStream(ctx, s, v)
				return err
			})
		}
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

func (in *Inspector) listStream(ctx context.Context, s Stream, v Viewer) (lags []Lag, err error) {
	stream, err := s.JetStream.Stream(ctx, in.Name)
	if errors.Is(err, jetstream.ErrStreamNotFound) { // a new one has no consumers
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	lister, all := stream.ListConsumers(ctx), []*jetstream.ConsumerInfo(nil)
	for c := range lister.Info() {
		all = append(all, c)
	}
	if lister.Err() != nil || len(all) == 0 {
		return nil, lister.Err()
	}
	if s.ID == 0 && !v.All && !v.Shared {
		declared, err := in.Names.read(ctx, all)
		if err != nil {
			return nil, err
		}
		all = slices.DeleteFunc(all, func(c *jetstream.ConsumerInfo) bool { return !declared[c.Name].isOf(v.Accounts, c.Name, c.Created) })
	}
	for _, c := range all {
		lag := Lag{s.ID, s.Account, c.Name, c.Config.Durable != "", c.NumPending, c.NumAckPending, c.NumRedelivered, 0}
		if last := c.Delivered.Last; last != nil {
			lag.LastDelivery = last.UnixMilli()
		}
		lags = append(lags, lag)
	}
	return lags, nil
}

// isOf reports whether one of some accounts has declared the consumer with a name that was created at a time.
func (d declaration) isOf(accounts []string, name string, created time.Time) bool {
	return d.Created.Equal(created) && slices.ContainsFunc(accounts, func(account string) bool { return d.Account == digest(name, account) })
}
