package lease

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/coretest/planted"
)

// Session is a session that this server serves.
type Session interface {
	// Heard reports whether the client has sent something since the last call.
	Heard() bool
	// HearAgain makes the next call of Heard return true.
	HearAgain()
	// End closes the client's connection.
	End(why error)
}

// Lease is the lease of one session on one connection. A nil Lease never ends.
type Lease struct {
	renewer *Renewer
	session Session
	id      int64
	timeout time.Duration

	renewed   atomic.Int64 // by the renewer's clock: the leader has heard of the session at this time or later
	delivered atomic.Int64 // by the same clock: the last reply or event left for the client
}

// age returns the time since the last renewal.
func (l *Lease) age(now time.Duration) time.Duration { return now - time.Duration(l.renewed.Load()) }

// covers reports whether a client that hears from this server at a time gives up its connection within the lease.
func (l *Lease) covers(at time.Duration) bool { return l.age(at) <= l.timeout/3+l.renewer.tick/2 }

// Allows reports whether the server may take a request now. For a ping its data must be recent too.
func (l *Lease) Allows(isPing bool) bool {
	if l == nil || planted.Is("pings-without-lease") {
		return true
	}
	k := l.renewer
	return l.covers(k.now()) && (!isPing || k.log.IsRecent())
}

// IsShort reports whether less than a third of the timeout is left of the lease.
func (l *Lease) IsShort() bool { return l != nil && l.age(l.renewer.now()) > l.timeout*2/3 }

// Await has the session reported at once, and waits until Allows is true or ctx ends.
func (l *Lease) Await(ctx context.Context, isPing bool) {
	for next := l.renewer.hurry(l); !l.Allows(isPing); {
		select {
		case <-next:
			next = l.renewer.nextReport()
		case <-ctx.Done():
			return
		}
	}
}

// NoteDelivery notes that the client gets a reply or an event, after which it believes in its session for some time.
func (l *Lease) NoteDelivery() {
	if l != nil {
		l.delivered.Store(int64(l.renewer.now()))
	}
}

// Release makes the renewer forget the lease. The session calls it when it ends on this server.
func (l *Lease) Release() {
	if l != nil {
		l.renewer.remove(l)
	}
}

// renew takes the confirmation of a report that was sent at a time. If the confirmation comes too late, the leader may have
// decided to end the session before it got the report, so renew closes the connection.
func (l *Lease) renew(sent, now time.Duration) {
	if l.age(now) > l.timeout+l.renewer.tick/2 && !planted.Is("pings-without-lease") {
		l.session.End(errOver)
		return
	}
	l.renewed.Store(max(l.renewed.Load(), int64(sent)))
}

// endsBeforeNextTick reports whether the lease may be over, or nearly so, when the renewer looks at it again.
func (l *Lease) endsBeforeNextTick(now time.Duration) bool {
	return l.age(now) > l.timeout-l.renewer.tick/2 && !planted.Is("pings-without-lease")
}
