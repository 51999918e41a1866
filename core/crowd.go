package core

import (
	"cmp"
	"context"
	"runtime"

	"github.com/grove-coordination/grove/core/session"
)

// When a member dies or is cut off, all its clients resume their sessions at once. Go has no priorities: if a node woke the
// goroutines of tens of thousands of clients at once, raft's heartbeats would wait behind them for longer than their
// time-out. So a node ends and opens sessions some at a time.

const (
	maxOpening  = 128 // sessions that wait for a leader or for the log; further ones wait for their turn
	endTogether = 32  // sessions that are ended before their frontends get to close the connections
)

// awaitTurn waits until fewer than maxOpening sessions are being opened. Without an error, the caller must call endTurn.
func (o *opener) awaitTurn(ctx context.Context) error {
	select {
	case o.turns <- struct{}{}:
		return nil
	case <-ctx.Done():
		return cmp.Or(o.leadership.NotServing(), ctx.Err())
	}
}

func (o *opener) endTurn() { <-o.turns }

// endEach calls end for every session that this node serves, and lets other goroutines run in between.
func (c *connections) endEach(end func(*session.Served)) {
	for i, s := range c.list() {
		if end(s); (i+1)%endTogether == 0 {
			runtime.Gosched()
		}
	}
}
