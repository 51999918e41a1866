package session

import (
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// Reading the clock costs about as much as a lookup in the tree. So a session times a read only from the moment when it may
// have to wait: for a commit, for the state, for a long list, or for an earlier write.

// readClock has the times of one read, by Elapsed.
type readClock struct {
	runs     bool // false: the read has waited for nothing
	came     time.Duration
	prepared time.Duration // its list of children was sorted
	locked   time.Duration // it held the state
}

// start notes the arrival of the read, unless the clock runs already.
func (c *readClock) start() {
	if !c.runs {
		now := Elapsed()
		*c = readClock{runs: true, came: now, prepared: now}
	}
}

// costly reports whether the work for a read grows with the tree or with the request.
func costly(kind sdk.OpKind) bool {
	return kind == sdk.OpGetChildren || kind == sdk.OpGetChildren2 || kind == sdk.OpGetAllChildrenNumber || heavy(kind) ||
		kind == sdk.OpListChildren
}

// lockState takes the state for a read.
func (s *Served) lockState(c *readClock) {
	if !s.core.TryRLock() {
		c.start()
		s.core.RLock()
	}
	if c.runs {
		c.locked = Elapsed()
	}
}

// timeRead looks at a read that was answered without joining the queue. The caller holds mu.
func (s *Served) timeRead(c *readClock, cookie uint64, op *sdk.Op) {
	if !c.runs || s.stopwatch == nil {
		return
	}
	done := c.locked
	if costly(op.Kind) {
		done = Elapsed()
	}
	if done-c.came >= s.stopwatch.Limit {
		wait := c.locked - c.prepared
		s.noteSlowRead(&Slow{Kind: op.Kind, State: wait, Read: done - c.came - wait, cookie: cookie, done: done}, op)
	}
}

// timeQueuedRead looks at a read that was answered after the writes before it. The caller holds mu.
func (s *Served) timeQueuedRead(p *pending, now time.Duration) {
	if s.stopwatch != nil && now-p.came >= s.stopwatch.Limit {
		s.noteSlowRead(&Slow{Kind: p.kind, Queue: now - p.came, cookie: p.cookie, done: now}, p.op)
	}
}

// noteSlowRead keeps a slow read until the frontend takes its reply. The caller holds mu.
func (s *Served) noteSlowRead(r *Slow, op *sdk.Op) {
	switch r.Kind {
	case sdk.OpPing, sdk.OpAuth, sdk.OpSASL, sdk.OpError: // they read nothing
		return
	}
	if len(op.Ops) > 0 {
		op = &op.Ops[0]
	}
	r.Session, r.Who, r.Path = s.info.ID, s.who, strings.Clone(op.Path)
	s.slow = append(s.slow, r)
}
