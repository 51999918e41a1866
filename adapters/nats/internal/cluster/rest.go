package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Activator holds the JetStream requests of this member's clients while it has no stream. Many goroutines use it at once.
type Activator interface {
	// FirstLogin returns the login of the first client that waits, or nil.
	FirstLogin() *Login
	// StreamRests reports whether WakeStream has not been called yet.
	StreamRests() bool
	// WakeStream records that the shared stream is needed, or exists.
	WakeStream()
	// Sent returns the furthest position that NoteSent has got, or the zero value.
	Sent() message.Position
	// NoteSent records how far a member has published without the stream.
	NoteSent(at message.Position)
	// StandIn says whether no member has the stream, so that the clients can have no consumers yet.
	StandIn(on bool)
	// Release passes the requests on to the stream.
	Release(ctx context.Context) error
}

// Rest returns nil when the channel client is closed, or when another member is awake. It returns the reason for a restart
// if the server needs other routes first, which costs nothing while it has no client. C is the result of Start.
func (m *Member) Rest(ctx context.Context, c *Cluster, client <-chan struct{}) error {
	if m.dirs.hasJoined() || m.dirs.hasStandaloneStreams() {
		return nil
	}
	var routed []string
	var absent absence
	var called <-chan struct{}
	resting, cancel := context.WithCancel(ctx)
	used := make(chan struct{})
	if c != nil {
		routed, called = c.others, c.roll.called
		go func() { // ends with resting
			defer close(used)
			m.awaitUse(resting, c)
		}()
		defer func() { <-used }()
	}
	defer cancel()
	tick := time.NewTimer(sleep.ToNext(checkInterval))
	defer tick.Stop()
	for {
		select {
		case <-client:
			return nil
		case <-called:
			return nil
		case <-used:
			return context.Cause(ctx)
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-tick.C:
			tick.Reset(sleep.ToNext(checkInterval))
			if _, others, err := m.members(ctx); err == nil && !slices.Equal(others, routed) {
				return restart{errNewMembers}
			}
			if err := m.generation.check(); err != nil {
				return err
			}
			if c != nil && absent.lasts(c.countsAbsent()) { // now, because a later restart would disconnect the first clients
				return restart{errAbsent}
			}
		}
	}
}

// countsAbsent reports whether nats-server still counts a server that was killed while it rested. It would want its vote,
// and forgets it only after minutes, or at a restart.
func (c *Cluster) countsAbsent() bool {
	counted := c.server.NATS.ActivePeers()
	connected := c.connected(c.others)
	return slices.ContainsFunc(c.others, func(id string) bool {
		return !slices.Contains(connected, id) && slices.Contains(counted, peerID(id))
	})
}

// lasts takes the result of countsAbsent, and reports whether that has been true for too long. A route that has only
// collided returns after redialDelay.
func (a *absence) lasts(absent bool) bool {
	a.note(!absent, time.Now())
	return absent && time.Since(a.since) >= absentTimeout
}

// awaitUse returns when the tree says that a member is or was awake, or when ctx ends. While the tree gives no session, it
// asks the connected servers instead.
func (m *Member) awaitUse(ctx context.Context, c *Cluster) {
	for m.registry.awaitUse(ctx) != nil && ctx.Err() == nil {
		c.callRoll(ctx)
		select {
		case <-time.After(checkInterval):
		case <-ctx.Done():
		}
	}
}

// Wake turns JetStream on, and waits until a server with routes is part of the NATS cluster. It may return the reason for a
// restart instead. Server and c are the results of Start.
func (m *Member) Wake(ctx context.Context, server *embedded.Server, c *Cluster) error {
	if !server.IsResting() {
		return nil
	}
	if c != nil {
		c.roll.update(func(p *presence) { p.Awake = true })
		return (&founding{Member: m, cluster: c, ready: readiness{registry: m.registry}}).run(ctx)
	}
	err := m.retry(ctx, func() error { // a stream of its own would have to be merged
		_, others, err := m.members(ctx)
		if err == nil && len(others) > 0 && !m.started.alone {
			return restart{errNewMembers}
		}
		return err
	})
	if err != nil {
		return err
	}
	return server.Wake()
}
