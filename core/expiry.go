package core

import (
	"fmt"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/session/grace"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// expirer ends, on the leader, the sessions that no server has heard of for their timeout. On every server it logs them.
type expirer struct {
	choreBase
	tick    time.Duration
	tracker *session.Tracker
	grace   *grace.Keeper

	// The lock of the state guards these.
	writers  []int64 // on the leader, the sessions whose writes the current batch has applied
	expiries expiries
}

// track has the leader watch over a session from now on. The session gets one tick more than its time-out, in which
// its server closes the connection; see core/session/lease.
func (e *expirer) track(id int64, registered *session.Registration) {
	if e.leadership.OwnTerm() != 0 {
		e.tracker.Track(session.Due{Session: id, Epoch: registered.Epoch}, registered.After()+e.tick, time.Now())
	}
}

// trackAll gives every session its full timeout, unless the sessions belong to an ensemble. The caller holds the state.
func (e *expirer) trackAll(s *fsm.State) {
	if e.leadership.OwnTerm() != 0 && !s.Migration.Follows() {
		for _, id := range s.Sessions.IDs() {
			e.track(id, s.Sessions.Get(id))
		}
	}
}

// wrote notes that a write of a session was applied. The caller holds the state.
func (e *expirer) wrote(id int64) {
	if e.leadership.OwnTerm() != 0 {
		e.writers = append(e.writers, id)
	}
}

// batchApplied counts the writes of a batch as signs of life. The caller holds the state.
func (e *expirer) batchApplied() {
	e.tracker.Heard(e.writers, time.Now())
	e.writers = e.writers[:0]
}

// expire proposes the end of the sessions whose time-out has passed. A proposal that was not taken is tried again at
// the next tick; one that is lost was lost with the leadership, and the next leader begins anew, with full time-outs: no
// earlier leader's proposal counts in its term.
func (e *expirer) expire() {
	term := e.leadership.OwnTerm()
	cutoff := time.Now().Add(-e.grace.Current())
	for _, due := range e.tracker.Expired(cutoff) {
		err := e.proposer.TryInTerm(term, txn.Txn{Kind: txn.Expire, Session: due.Session, Epoch: due.Epoch})
		if err != nil && term == e.leadership.OwnTerm() {
			e.tracker.Track(due, e.tick, cutoff)
		}
	}
}

// maxExpiredLines is how many expired sessions are logged one by one in a tick. The others are counted in one line.
const maxExpiredLines = 50

// expiries are sessions that have expired and are not logged yet. Apply notes them while it holds the state; the chores
// log them, so that a slow log does not hold up the state.
type expiries struct {
	list []expiry
	more int // beyond maxExpiredLines
}

// expiry is one expired session.
type expiry struct {
	session int64
	timeout time.Duration
	who     []sdk.Identity // its client; nil when another node has served it last
}

// noteExpiry notes, for the log, that a session has expired. The leader notes every one, another node those that it has
// served last. The caller holds the state.
func (e *expirer) noteExpiry(id int64, registered *session.Registration, who []sdk.Identity) {
	switch {
	case who == nil && e.leadership.OwnTerm() == 0:
	case len(e.expiries.list) >= maxExpiredLines:
		e.expiries.more++
	default:
		e.expiries.list = append(e.expiries.list, expiry{id, registered.After(), who})
	}
}

// logExpiries logs the sessions that have expired since it was last called.
func (e *expirer) logExpiries() {
	var noted expiries
	e.store.Update(func(*fsm.Machine) { noted, e.expiries = e.expiries, expiries{} })
	for _, x := range noted.list {
		args := []any{"session", fmt.Sprintf("%#x", x.session), "timeout", x.timeout}
		e.logger.Info("session expired", append(args, describe(x.who)...)...)
	}
	if noted.more > 0 {
		e.logger.Info("more sessions expired", "count", noted.more)
	}
}

// describe gives the client's address and users as fields of a log line. It leaves out the hash of a digest identity.
func describe(who []sdk.Identity) (args []any) {
	var users []string
	for _, identity := range who {
		switch identity.Scheme {
		case "ip":
			args = []any{"client", identity.ID}
		case sdk.SchemeDigest:
			name, _, _ := strings.Cut(identity.ID, ":")
			users = append(users, identity.Scheme+":"+name)
		default:
			users = append(users, identity.Scheme+":"+identity.ID)
		}
	}
	if len(users) > 0 {
		args = append(args, "user", strings.Join(users, " "))
	}
	return args
}

// newGrace returns the part that delays expiries while a member turns clients away.
func newGrace(n *Node) *grace.Keeper {
	return &grace.Keeper{
		ID: n.cfg.ID, Tick: n.cfg.Tick, LastCrowded: n.cfg.LastCrowded, Peers: n.log,
		Leader:    func() string { return n.log.Status().Leader },
		Followers: func() int { return n.log.Status().LiveFollowers },
	}
}
