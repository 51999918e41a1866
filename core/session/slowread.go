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

// lock takes the state for a read.
func (c *readClock) lock(state State) {
	if !state.TryRLock() {
		c.start()
		state.RLock()
	}
	if c.runs {
		c.locked = Elapsed()
	}
}

// read looks at a read that was answered without joining the queue.
func (t *timer) read(c *readClock, cookie uint64, who []sdk.Identity, op *sdk.Op) {
	if !c.runs || t.stopwatch == nil {
		return
	}
	done := c.locked
	if op.Kind.Info().Costly {
		done = Elapsed()
	}
	if done-c.came >= t.stopwatch.Limit {
		wait := c.locked - c.prepared
		t.noteSlowRead(&Slow{Kind: op.Kind, State: wait, Read: done - c.came - wait, cookie: cookie, done: done}, who, op)
	}
}

// queuedRead looks at a read that was answered after the writes before it.
func (t *timer) queuedRead(p *pending, now time.Duration) {
	if t.stopwatch != nil && now-p.came >= t.stopwatch.Limit {
		t.noteSlowRead(&Slow{Kind: p.kind, Queue: now - p.came, cookie: p.cookie, done: now}, p.who, p.op)
	}
}

// noteSlowRead keeps a slow read until the frontend takes its reply.
func (t *timer) noteSlowRead(r *Slow, who []sdk.Identity, op *sdk.Op) {
	switch r.Kind {
	case sdk.OpPing, sdk.OpAuth, sdk.OpSASL, sdk.OpError: // they read nothing
		return
	}
	if len(op.Ops) > 0 {
		op = &op.Ops[0]
	}
	r.Session, r.Who, r.Path = t.session, who, strings.Clone(op.Path)
	t.slow = append(t.slow, r)
}
