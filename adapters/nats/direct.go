package nats

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/fanout"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Until the shared stream is filled, the plain subscribers without an account get their changes directly. They lose none
// at the handover, because the fill ends no later than what they have got (cluster.Login.Advance). They hear none twice,
// because the stream's publisher stores quietly what the ledger has (activator.NoteSent).

// directPublisher publishes without the stream, for one run of the embedded server. One goroutine starts and stops it.
type directPublisher struct {
	*Frontend
	host   sdk.Host
	broker *broker

	cancel  context.CancelFunc // nil before start
	running sync.WaitGroup
}

// start publishes whenever it is this member's turn, until ctx ends or stop is called. A second call does nothing.
func (d *directPublisher) start(ctx context.Context) {
	if d.cancel != nil {
		return
	}
	d.standby.Store(true)
	ctx, d.cancel = context.WithCancel(ctx)
	d.running.Go(func() { d.run(ctx) })
}

// stop returns when the last batch is sent. It may be called at any time, and again.
func (d *directPublisher) stop() {
	if d.cancel != nil {
		d.cancel()
		d.running.Wait()
	}
}

func (d *directPublisher) run(ctx context.Context) {
	c := d.broker.cluster
	if c != nil {
		defer c.Volunteer()()
	}
	select {
	case <-d.activator.expected.wait():
	case <-ctx.Done():
	}
	standBy := func(other string) { d.standBy(d.broker.address(), other) }
	for ctx.Err() == nil && (c == nil || c.AwaitTurn(ctx, standBy)) {
		d.activator.arrive() // the publisher of the stream waits until no member has a login
		var err error
		if c == nil {
			err = d.publish(ctx, nil)
		} else {
			err = c.WithLease(ctx, d.publish)
		}
		d.direct.Store(false)
		d.standby.Store(true)
		if ctx.Err() == nil && !errors.Is(err, cluster.ErrNoLease) {
			d.report(err)
			sleep.For(ctx, jsapi.MaxRetryDelay)
		}
	}
}

// publish publishes until ctx ends or something fails. A standalone server has no lease.
func (d *directPublisher) publish(ctx context.Context, lease *cluster.Lease) error {
	first := d.activator.FirstLogin()
	if lease != nil {
		first = lease.First
	}
	after, err := d.position(ctx, first)
	if err != nil {
		return err
	}
	conn, pipe, err := d.broker.server.ConnectPipe()
	if err != nil {
		return fmt.Errorf("embedded server: %w", err)
	}
	defer conn.Close()
	defer func() { _ = conn.FlushTimeout(jsapi.RequestTimeout) }() // or the next publisher could overtake the last batch
	sender := publisher.NewPipeSender(pipe)
	announce := func(at message.Position, empty bool) (err error) {
		if lease != nil {
			err = lease.Announce(ctx, sender, at, empty)
		}
		if err == nil {
			d.activator.NoteSent(at)
		}
		return err
	}
	d.direct.Store(true)
	subscribers := fanout.NewSubscribers(d.hub, embedded.GlobalSubscriptions{Server: d.broker.server}, d.settings.format(d.visibility))
	host := spaces.Hide(subscribedHost{d.whole, subscribers})
	return d.publisher.RunDirect(ctx, d.publisherConfig(host, d.broker), publisher.Direct{
		After: after, Sender: sender, Signer: d.broker.signer, MaxPayload: int(conn.MaxPayload()), Announce: announce,
		Interest: d.broker.server.NATS.GlobalAccount().SubscriptionInterest,
	})
}

// position returns where the last publisher has stopped, or the place of the first login if that is later. It waits until
// this member has come that far.
func (d *directPublisher) position(ctx context.Context, first *cluster.Login) (message.Position, error) {
	sent := d.activator.Sent()
	if sent != (message.Position{}) && (first == nil || sent.ResumeAfter() >= first.Zxid) {
		_, err := backlog.End(ctx, backlog.Config{Host: d.host, Until: sent.Zxid})
		return sent, err
	}
	c, err := d.backlogConfig(ctx, d.host, first)
	if err != nil {
		return sent, err
	}
	if opened := *d.activator.opened.Load(); !c.Before.IsZero() && c.Before.Before(opened) { // these may have been published
		c.Before = opened
	}
	zxid, err := backlog.End(ctx, c)
	return message.After(zxid), err
}

// subscribedHost is a host whose feeds sleep while no client without an account subscribes to the nodes that change.
type subscribedHost struct {
	sdk.Host
	subscribers *fanout.Subscribers
}

// Follow implements sdk.Host.
func (h subscribedHost) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	status, err := h.Status(ctx)
	if err != nil {
		return nil, err
	}
	open := func(_ context.Context, after int64) (sdk.Feed, error) {
		want.From = after
		return h.Host.Follow(ctx, want)
	}
	reader := fanout.Reader{Open: open, After: want.From, Last: status.Last, Eager: true} // the fill ends at its position
	return h.subscribers.Follow(ctx, server.DEFAULT_GLOBAL_ACCOUNT, reader)
}
