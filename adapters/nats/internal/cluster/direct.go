package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// While the shared stream rests, one member publishes directly to the plain subscribers without an account, because their
// subscriptions and queue groups span the members. That is Grove's leader, or another member if the leader cannot. A roll
// call confirms that no other member publishes. Without subscribers, only a change of the routes causes a call.
//
// The publisher sends the position of each batch ahead of it, on the same routes. So a member whose subscribers have heard a
// change knows that, and says so in each roll call. The next publisher continues there, with or without the stream.

// sentSubject is the subject of these positions, and their reply subject. No client can use it.
const sentSubject = "_GROVE_INBOX.members.sent"

const (
	leaseTime    = 3 * time.Second       // for which a member publishes after a roll call, and another waits for a silent one
	turnInterval = 50 * time.Millisecond // between the first roll calls while no member publishes
	stallTimeout = 5 * time.Second       // how long a publisher may make no progress while its member has changes
	failedTime   = time.Minute           // for which the members prefer another publisher after a failure
)

// ErrNoLease means that another member may publish directly now.
var ErrNoLease = errors.New("it is not this member's turn to publish")

var errStalled = errors.New("the change log has changes, and its feed does not return them")

// hearSent takes the position of a batch.
func (r *roll) hearSent(msg *nats.Msg) {
	var at message.Position
	// A client can have JetStream's answers sent here, but they have no such reply subject.
	if msg.Subject == sentSubject && msg.Reply == sentSubject && json.Unmarshal(msg.Data, &at) == nil {
		r.activator.NoteSent(at)
	}
}

// noteFailure makes the members prefer another publisher.
func (r *roll) noteFailure() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = time.Now()
}

// election is the result of a roll call about the direct publisher.
type election struct {
	status    sdk.Status
	all       attendance
	connected int // servers, with this one
}

func (c *Cluster) elect(ctx context.Context) election {
	asking, cancel := context.WithTimeout(ctx, rollTimeout)
	defer cancel()
	status, _ := c.host.Status(asking) // without one, no other member is known
	others, known := otherMembers(status)
	connected := c.connected(others)
	all := c.roll.call(ctx, connected)
	all[0].Able = all[0].Able && known
	return election{status: status, all: all, connected: len(connected) + 1}
}

// holder returns the other member that publishes or is about to, or "".
func (e election) holder() string {
	if i := slices.IndexFunc(e.all[1:], func(p presence) bool { return p.Direct }); i >= 0 {
		return e.all[1+i].ID
	}
	return ""
}

// chosen returns the member that should publish, or "" if none can.
func (e election) chosen() string {
	rank := func(p presence) int {
		switch {
		case p.Failed:
			return 2
		case p.ID != e.status.Leader:
			return 1
		}
		return 0
	}
	able := slices.DeleteFunc(slices.Clone(e.all), func(p presence) bool { return !p.Able })
	if len(able) == 0 {
		return ""
	}
	return slices.MinFunc(able, func(a, b presence) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.ID, b.ID)) }).ID
}

// permits reports whether this member may publish, if it is chosen. A member that is cut off gets too few answers.
func (e election) permits() bool {
	return e.all[0].Able && e.holder() == "" && len(e.all) > e.connected/2
}

// isCertain reports whether this member need not wait for the lease of a member that has not answered. A member without a
// route has stopped, unless it is this one that lacks its routes.
func (e election) isCertain() bool {
	members := len(e.status.Members)
	return len(e.all) == members || len(e.all) == e.connected && len(e.all) > members/2 && e.status.Leader == e.all[0].ID
}

// lookout tells when a roll call is worth its cost. One goroutine uses it.
type lookout struct {
	server     *embedded.Server
	routes     int    // at the last look
	version    uint64 // of the subscriptions
	subscribed bool   // a client without an account subscribes to changes, at any member
}

// isDue reports whether a client subscribes, or the number of routes has changed.
func (l *lookout) isDue() bool {
	subscriptions := embedded.GlobalSubscriptions{Server: l.server}
	if version, _, err := subscriptions.Version(); err != nil || version != l.version {
		subjects, err := subscriptions.List()
		l.version = version
		l.subscribed = err != nil || len(subjects[l.server.NATS.GlobalAccount().Name]) > 0
	}
	before := l.routes
	l.routes = l.server.NATS.NumRemotes()
	return l.subscribed || l.routes != before
}

// Volunteer lets the members choose this one as the direct publisher, until withdraw is called.
func (c *Cluster) Volunteer() (withdraw func()) {
	c.roll.update(func(p *presence) { p.Able = true })
	return func() { c.roll.update(func(p *presence) { p.Able = false }) }
}

// AwaitTurn returns true when this member should publish directly, and false when ctx ends or the stream wakes. It tells
// standBy which other member publishes.
func (c *Cluster) AwaitTurn(ctx context.Context, standBy func(publisher string)) bool {
	look := lookout{server: c.server}
	var unsettled, chosen absence // since when no member is known to publish, and since when this one should
	for due := true; ctx.Err() == nil && c.roll.activator.StreamRests(); {
		if look.isDue() || due {
			e := c.elect(ctx)
			now := time.Now()
			unsettled.note(e.holder() != "" && len(e.all) == e.connected, now)
			chosen.note(!e.permits() || e.chosen() != c.self, now)
			if !chosen.since.IsZero() && (e.isCertain() || now.Sub(chosen.since) >= leaseTime) {
				return c.roll.activator.StreamRests()
			}
			if e.holder() != "" {
				standBy(e.holder())
			}
		}
		delay := sleep.ToNext(checkInterval)
		due = !unsettled.since.IsZero()
		if due {
			delay = min(turnInterval+time.Since(unsettled.since)/10, checkInterval)
		}
		select {
		case <-time.After(delay):
		case <-c.roll.vacated:
			due = true
		case <-ctx.Done():
		}
	}
	return false
}

// Lease lets this member publish directly.
type Lease struct {
	First *Login // the earliest login at any member

	cluster *Cluster
	routes  atomic.Int64              // the fewest that the server has had during the lease
	renewed atomic.Pointer[time.Time] // the start of the last roll call that has confirmed the lease

	// Only Announce uses these.
	reached   message.Position
	announced time.Time
}

// WithLease calls publish with a context that ends with the lease. It returns ErrNoLease if the lease is lost, if another
// member holds the lease, or if the stream no longer rests.
func (c *Cluster) WithLease(ctx context.Context, publish func(context.Context, *Lease) error) error {
	c.roll.update(func(p *presence) { p.Direct = true })
	defer c.roll.update(func(p *presence) { p.Direct = false })
	l := &Lease{cluster: c}
	l.routes.Store(int64(c.server.NATS.NumRemotes()))
	if _, err := l.renew(ctx); err != nil || !c.roll.activator.StreamRests() {

		return ErrNoLease
	}
	l.First = c.roll.firstLogin()
	l.reached = c.roll.activator.Sent()
	var keeping sync.WaitGroup
	defer keeping.Wait()
	leased, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	keeping.Go(func() { cancel(l.keep(leased)) })
	err := publish(leased, l)
	if leased.Err() != nil {
		err = context.Cause(leased)
	}
	if ctx.Err() == nil && !errors.Is(err, ErrNoLease) {
		c.roll.noteFailure()
	}
	return err
}

// keep renews the lease while a client subscribes, and checks the publisher's progress. It returns why the lease has ended.
func (l *Lease) keep(ctx context.Context) error {
	look := lookout{server: l.cluster.server}
	var stalled absence
	var before message.Position
	for sleep.For(ctx, sleep.ToNext(checkInterval)) {
		if !look.isDue() {
			stalled = absence{}
			continue
		}
		e, err := l.renew(ctx)
		if err != nil {
			return err
		}
		sent := e.all[0].Sent
		stalled.note(sent != before || sent.Zxid >= e.status.Last || sent.InSnapshot, time.Now())
		before = sent
		if !stalled.since.IsZero() && time.Since(stalled.since) >= stallTimeout {
			return errStalled
		}
	}
	return context.Cause(ctx)
}

// renew extends the lease. Once the stream is needed, no other member would begin to publish, so this one keeps its turn.
func (l *Lease) renew(ctx context.Context) (election, error) {
	began := time.Now()
	e := l.cluster.elect(ctx)
	if l.hasNewRoute() || !e.permits() || e.chosen() != l.cluster.self && e.all[0].Rests {
		return e, ErrNoLease
	}
	l.renewed.Store(&began)
	return e, nil
}

// hasNewRoute reports whether the server has reached another one, which may have a publisher or the stream.
func (l *Lease) hasNewRoute() bool {
	routes := int64(l.cluster.server.NATS.NumRemotes())
	if routes > l.routes.Load() {
		return true
	}
	l.routes.Store(routes)
	return false
}

// Announce tells the members where the next batch of a sender ends; for empty batches it does that once a second. It returns
// ErrNoLease after the end of the lease.
func (l *Lease) Announce(ctx context.Context, sender publisher.Sender, at message.Position, empty bool) error {
	if !empty && time.Since(*l.renewed.Load()) > leaseTime {
		if _, err := l.renew(ctx); err != nil {
			return err
		}
	}
	if l.hasNewRoute() || l.reached.Before(l.cluster.roll.activator.Sent()) { // another member has published meanwhile
		return ErrNoLease
	}
	if l.reached.Before(at) {
		l.reached = at
	}
	if empty && time.Since(l.announced) < checkInterval {
		return nil
	}
	l.announced = time.Now()
	body, _ := json.Marshal(at) // cannot fail
	return sender.Send(publisher.Wire{Subject: sentSubject, Reply: []byte(sentSubject), Header: []byte("NATS/1.0\r\n\r\n"), Body: body})
}
