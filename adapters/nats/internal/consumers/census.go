package consumers

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// censusPause is how many times as long as a listing took the census waits before the next.
const censusPause = 50

// census knows the filters of a stream's durable consumers, also of those that no account has declared. It stays in memory,
// so a cluster without accounts writes no nodes.
type census struct {
	consumers atomic.Pointer[map[string]declaration] // by name, without an account; nil before the first listing
}

func filtersOf(c jetstream.ConsumerConfig) string {
	return digest(slices.Sorted(slices.Values(jsapi.Filters(c)))...)
}

// find returns a consumer as it was at the last listing, or nil.
func (c *census) find(name string) *declaration {
	if all := c.consumers.Load(); all != nil {
		if d, ok := (*all)[name]; ok {
			return &d
		}
	}
	return nil
}

// run lists the consumers now, and after NATS has announced a new one, until ctx ends.
func (c *census) run(ctx context.Context, js jetstream.JetStream, stream string) error {
	created := make(chan struct{}, 1)
	sub, err := js.Conn().Subscribe(server.JSAdvisoryConsumerCreatedPre+"."+stream+".*", func(*nats.Msg) {
		select {
		case created <- struct{}{}:
		default:
		}
	})
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }() // it fails only if the connection is closed
	for ctx.Err() == nil {
		began := time.Now()
		if err := c.list(ctx, js, stream); err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) {
			sleep.For(ctx, jsapi.MaxRetryDelay)
			continue
		}
		sleep.For(ctx, min(censusPause*time.Since(began), time.Minute))
		select {
		case <-created:
		case <-ctx.Done():
		}
	}
	return nil
}

func (c *census) list(ctx context.Context, js jetstream.JetStream, name string) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := js.Stream(ctx, name)
	if err != nil {
		return err
	}
	listed, err := listConsumers(ctx, stream)
	if err != nil {
		return err
	}
	all := map[string]declaration{}
	for _, info := range listed {
		if info.Config.Durable != "" {
			all[info.Name] = declaration{Filters: filtersOf(info.Config), Created: info.Created}
		}
	}
	c.consumers.Store(&all)
	return nil
}
