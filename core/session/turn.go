package session

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	// briefWait is how long Submit waits for a turn itself. After that the write waits beside the connection, so that pings are
	// answered. That costs more processor time, and all later writes follow it there.
	briefWait = 100 * time.Millisecond
	// catchUpEvery is the time between two attempts to end that.
	catchUpEvery = time.Second
)

// turn is the place of a write in the share of its party. It is nil for a write that needs none.
type turn func(applied bool)

// end gives the turn back, if it is still held.
func (t *turn) end(applied bool) {
	if *t != nil {
		(*t)(applied)
		*t = nil
	}
}

// take returns the turn, and leaves none.
func (t *turn) take() (taken turn) {
	taken, *t = *t, nil
	return taken
}

// turnTaker gets the turns of the writes that Submit judges itself. Only the goroutine that submits uses it.
type turnTaker struct {
	s       *Served
	catchUp time.Duration // by Elapsed, when to wait for the writes beside the connection; 0: none is there for its turn
	waits   bool          // a write waits that the session's queue does not have yet; Served.mu guards it, and others read it
}

// get returns the turn of a write, or reports that the write has to wait for it beside the connection.
func (t *turnTaker) get(who []sdk.Identity, op *sdk.Op) (held turn, aside bool) {
	t.catchUp = 0
	held, waits := t.s.gate.TryTurn(who, op)
	if !waits {
		return held, false
	}
	t.noteWait(true)
	defer t.noteWait(false)
	brief, cancel := context.WithTimeout(context.Background(), briefWait)
	defer cancel()
	held = t.s.gate.AwaitTurn(brief, who, op)
	if held != nil || brief.Err() == nil {
		return held, false
	}
	t.catchUp = Elapsed() + catchUpEvery
	return nil, true
}

// noteWait notes that a wait begins or ends. It wakes the frontend, because replies may be ready that nobody has signalled.
func (t *turnTaker) noteWait(begins bool) {
	t.s.mu.Lock()
	defer t.s.mu.Unlock()
	t.waits = begins
	if begins {
		t.s.wakeFrontend()
	}
}

// letCatchUp waits briefly until no write is beside the connection, if that is due. A pipeline would otherwise keep some
// there for ever.
func (t *turnTaker) letCatchUp() {
	if t.catchUp == 0 || Elapsed() < t.catchUp {
		return
	}
	t.catchUp = Elapsed() + catchUpEvery
	timeout := time.NewTimer(briefWait)
	defer timeout.Stop()
	for t.isBehind() {
		select {
		case <-t.s.room:
		case <-timeout.C:
			return
		}
	}
}

// isBehind reports whether writes wait beside the connection. It wakes the frontend.
func (t *turnTaker) isBehind() bool {
	t.s.mu.Lock()
	defer t.s.mu.Unlock()
	t.s.wakeFrontend()
	return t.s.err == nil && t.s.waiting.count(unjudged) > 0
}
