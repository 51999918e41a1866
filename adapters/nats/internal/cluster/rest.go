package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Activator holds the JetStream requests of this member's clients while it has no stream. Many goroutines use it at once.
type Activator interface {
	// FirstLogin returns the login of the first client that waits, or nil.
	FirstLogin() *Login
	// ExpectSubscribers records that another member has a client without an account.
	ExpectSubscribers()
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

// Rest returns nil when the channel needed is closed, or when another member is awake. It returns the reason for a restart
// if the server needs other routes. C is the result of Start.
func (m *Member) Rest(ctx context.Context, c *Cluster, needed <-chan struct{}) error {
	if m.dirs.hasJoined() || m.dirs.hasStandaloneStreams() {
		return nil
	}
	var called <-chan struct{}
	if c != nil {
		called = c.roll.called
	}
	r := &resting{Member: m, cluster: c}
	defer func() {
		if !r.missing.since.IsZero() { // the first request need not wait again for a member that was absent before
			m.since = time.Now().Add(-min(time.Since(r.missing.since), absentTimeout))
		}
	}()
	for {
		select {
		case <-needed:
			return nil
		case <-called:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case now := <-time.After(sleep.ToNext(checkInterval)):
			if err := r.check(ctx, now); err != nil {
				return err
			}
		}
	}
}

// resting keeps a server without JetStream ready to found or join the NATS cluster. One goroutine uses it.
type resting struct {
	*Member
	cluster *Cluster // nil if the server is standalone
	asked   []string // the connected members, when all of them last answered a roll call
	missing absence  // of a route to a member
	counted absence  // see forgetAbsent
}

// check returns the reason for a restart, or nil. A restart disconnects the subscribers, so neither a new member nor a
// failed one causes it.
func (r *resting) check(ctx context.Context, now time.Time) error {
	if err := r.generation.check(); err != nil {
		return err
	}
	c := r.cluster
	status, others, err := r.members(ctx)
	switch {
	case err != nil, c == nil && len(others) == 0:
		return nil
	case c == nil, len(others) == 0, len(c.others) > len(others)+1: // with so many routes, nats-server would want too many votes
		return restart{errNewMembers}
	case r.lacksRoute(ctx, c, status, now):
		return restart{errNoRoute}
	}
	c.routes.drop(func(id string) bool { return !isMember(status, id) })
	connected := c.connected(others)
	if !slices.Equal(connected, r.asked) && len(c.roll.call(ctx, connected)) > len(connected) { // the answers say who is awake
		r.asked = connected
	}
	r.missing.note(len(connected) == len(others) || !status.Serving, now)
	return c.forgetAbsent(&r.counted)
}

// countedAbsent returns the peer ids of the servers that nats-server still counts, although they have no route.
func (c *Cluster) countedAbsent() []string {
	counted := c.server.NATS.ActivePeers()
	routes, err := c.server.NATS.Routez(nil)
	return slices.DeleteFunc(counted, func(id string) bool {
		return err != nil || id == peerID(c.self) ||
			slices.ContainsFunc(routes.Routes, func(route *server.RouteInfo) bool { return peerID(route.RemoteName) == id })
	})
}

// forgetAbsent makes nats-server forget the servers that were killed while it rested, once their absence lasts. It returns
// the reason for a restart if only that helps.
func (c *Cluster) forgetAbsent(a *absence) error {
	absent := c.countedAbsent()
	if !a.lasts(len(absent) > 0) {
		return nil
	}
	for _, id := range absent {
		if err := c.server.Forget(id); err != nil {
			return restart{errors.Join(errAbsent, err)}
		}
	}
	return nil
}

// lasts takes whether a server is absent, and reports whether that has been true for too long. A route that has only
// collided returns after redialDelay.
func (a *absence) lasts(absent bool) bool {
	a.note(!absent, time.Now())
	return absent && time.Since(a.since) >= absentTimeout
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
