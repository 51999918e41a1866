package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// While the shared stream rests, the leader of the NATS cluster publishes directly to the plain subscribers without an
// account. One member must do that for all, because their subscriptions and queue groups span the members.
//
// It sends the position of each batch ahead of it, on the same routes. So a member whose subscribers have heard a change
// knows that, and says so in each roll call. The next publisher continues there, with or without the stream.

// sentSubject is the subject of these positions, and their reply subject. No client can use it.
const sentSubject = "_GROVE_INBOX.members.sent"

const (
	leaseTime     = 3 * time.Second       // for which the leader publishes after a roll call; an election takes longer
	leadInterval  = 50 * time.Millisecond // between two looks whether this server leads
	deposeTimeout = 5 * time.Second       // how long a leader may publish nothing while another member has changes
)

// ErrNotLeader means that another member may publish directly now.
var ErrNotLeader = errors.New("this server does not lead the NATS cluster")

// hearSent takes the position of a batch.
func (r *roll) hearSent(msg *nats.Msg) {
	var at message.Position
	// A client can have JetStream's answers sent here, but they have no such reply subject.
	if msg.Subject == sentSubject && msg.Reply == sentSubject && json.Unmarshal(msg.Data, &at) == nil {
		r.activator.NoteSent(at)
	}
}

// Lease lets this member publish directly.
type Lease struct {
	First *Login // the earliest login at any member

	cluster *Cluster
	renewed atomic.Pointer[time.Time] // the start of the last roll call that has confirmed the lease
}

// Standby describes a member that waits for the lease.
type Standby struct {
	Ready   func(publisher string) // is told which member publishes
	Stalled func(error)            // is told instead if changes have waited for Timeout
	Timeout time.Duration
}

// AwaitLead returns true when this server leads the NATS cluster, and false when ctx ends or the stream wakes. It asks a
// leader that publishes nothing to step down.
func (c *Cluster) AwaitLead(ctx context.Context, s Standby) bool {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watch := leaderWatch{cluster: c, Standby: s}
	watching.Go(func() { _ = everyCheck(ctx, func(now time.Time) error { watch.check(ctx, now); return nil }) })
	for c.roll.activator.StreamRests() && sleep.For(ctx, leadInterval) {
		if c.server.NATS.JetStreamIsLeader() {
			return true
		}
	}
	return false
}

// WithLease calls publish with a context that ends with the lease. It returns ErrNotLeader if the lease is lost, if another
// member holds the lease, or if the stream no longer rests.
func (c *Cluster) WithLease(ctx context.Context, publish func(context.Context, *Lease) error) error {
	c.roll.update(func(p *presence) { p.Direct = true })
	defer c.roll.update(func(p *presence) { p.Direct = false })
	l := &Lease{cluster: c}
	if l.renew(ctx) != nil || !c.roll.activator.StreamRests() {
		return ErrNotLeader
	}
	l.First = c.roll.firstLogin()
	var renewing sync.WaitGroup
	defer renewing.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	renewing.Go(func() { cancel(everyCheck(ctx, func(time.Time) error { return l.renew(ctx) })) })
	return publish(ctx, l)
}

// renew extends the lease if the other members answer and do not publish. A server that was suspended takes itself
// for the leader until it hears from them.
func (l *Lease) renew(ctx context.Context) error {
	c, began := l.cluster, time.Now()
	status, _ := c.host.Status(ctx) // without one, no other member is known
	others, known := otherMembers(status)
	answers := c.roll.call(ctx, c.connected(others))[1:]
	isolated := !known || len(answers) == 0 && len(others) > 0 && c.meta().Size > 1
	if isolated || !c.server.NATS.JetStreamIsLeader() || answers.any(func(p presence) bool { return p.Direct }) {
		return ErrNotLeader
	}
	l.renewed.Store(&began)
	return nil
}

// Announce tells the members where the next batch of a sender ends, unless it is empty. It returns ErrNotLeader after
// the end of the lease.
func (l *Lease) Announce(sender publisher.Sender, at message.Position, empty bool) error {
	if time.Since(*l.renewed.Load()) > leaseTime || !l.cluster.server.NATS.JetStreamIsLeader() {
		return ErrNotLeader
	}
	if empty {
		return nil
	}
	body, _ := json.Marshal(at) // cannot fail
	return sender.Send(publisher.Wire{Subject: sentSubject, Reply: []byte(sentSubject), Header: []byte("NATS/1.0\r\n\r\n"), Body: body})
}

// leaderWatch checks that the leader publishes the changes that this member has. One goroutine uses it.
type leaderWatch struct {
	Standby
	cluster *Cluster
	sent    message.Position // at the last check
	leader  string           // likewise
	stalled absence          // of progress
	idle    absence          // of progress under this leader
}

func (w *leaderWatch) check(ctx context.Context, now time.Time) {
	c := w.cluster
	status, _ := c.host.Status(ctx) // without one, no change waits
	all := c.callRoll(ctx)
	sent, leader := c.roll.activator.Sent(), ""
	moves := sent != w.sent || sent.Zxid >= status.Last || sent.InSnapshot && all.any(func(p presence) bool { return p.Direct })
	if !moves {
		leader = c.meta().Leader
	}
	w.stalled.note(moves, now)
	w.idle.note(leader == "" || leader != w.leader, now)
	w.sent, w.leader = sent, leader
	if !w.idle.since.IsZero() && now.Sub(w.idle.since) >= deposeTimeout {
		w.idle = absence{}
		c.log.Warn("the leader of the NATS cluster publishes no changes, and is asked to step down", "leader", leader, "error", c.takeLead(ctx))
	}
	if !moves && now.Sub(w.stalled.since) >= w.Timeout {
		w.Stalled(fmt.Errorf("no member has published the changes after zxid %d: the NATS cluster needs a majority", sent.Zxid))
		return
	}
	for _, p := range all {
		if p.Direct {
			w.Ready(p.ID)
		}
	}
}

// takeLead asks the leader of the NATS cluster to hand over to this server.
func (c *Cluster) takeLead(ctx context.Context) error {
	conn, err := c.server.ConnectAsSystem()
	if err != nil {
		return err
	}
	defer conn.Close()
	var reply server.JSApiLeaderStepDownResponse
	request := server.JSApiLeaderStepdownRequest{Placement: &server.Placement{Preferred: c.self}}
	return requestJSON(ctx, conn, server.JSApiLeaderStepDown, request, &reply, &reply.ApiResponse)
}

// meta returns the leader and the size of the NATS cluster, or zero values.
func (c *Cluster) meta() server.MetaClusterInfo {
	info, err := c.server.NATS.Jsz(nil)
	if err != nil || info.Meta == nil {
		return server.MetaClusterInfo{}
	}
	return *info.Meta
}
