package migrate

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/txn"
)

const (
	// drainTimeout limits how long the leader reads on after the operator has asked to finish. The connection to a stopped
	// ensemble ends at once.
	drainTimeout = 3 * time.Second

	firstRetry = 50 * time.Millisecond
	maxRetry   = time.Second
)

// follower keeps the leader connected to the ensemble.
type follower struct {
	*Config
	wake chan struct{} // of capacity one: the assignment may have changed
	link link

	proposed progress // only the goroutine with the current copier uses it
}

// progress records how far this server has proposed the ensemble's records.
type progress struct {
	term uint64
	next uint64 // the sequence number after the last proposed record
}

// assignment says what the follower has to do. A connection to the ensemble ends when the assignment changes.
type assignment struct {
	term   uint64 // in which this server leads; 0 if there is nothing to do
	from   string
	starts uint64
	finish bool // the operator has asked to finish
}

func (f *follower) assignment() assignment {
	m := f.Store.Migration()
	if !m.Follows() || f.Ensemble == nil {
		return assignment{}
	}
	return assignment{f.OwnTerm(), m.From, m.Starts(), m.Phase == fsm.PhaseFinishing}
}

// run carries out one assignment after the other, until ctx ends.
func (f *follower) run(ctx context.Context) {
	for ctx.Err() == nil {
		switch a := f.assignment(); {
		case a.term == 0:
			f.awaitChange(ctx, a)
		case a.finish:
			f.finish(ctx, a)
		default:
			f.follow(ctx, a)
		}
	}
}

// awaitChange returns when the assignment is no longer a, or ctx ends.
func (f *follower) awaitChange(ctx context.Context, a assignment) {
	for f.assignment() == a {
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		}
	}
}

// finish proposes the step after which the cluster serves clients, behind all records from the ensemble.
func (f *follower) finish(ctx context.Context, a assignment) {
	c := f.newCopier(ctx, a.term)
	c.finishing = true
	if c.resume(ctx) == nil && c.closeLostSessions() == nil {
		_ = c.step(txn.StepServe, 0) // if it is lost, this leader or the next one tries again
	}
	poll.Until(ctx, time.Second, func() bool { return f.assignment() != a })
}

// follow reads from the ensemble, on a goroutine of its own, until the assignment changes. It waits for that goroutine.
func (f *follower) follow(ctx context.Context, a assignment) {
	retrying, stopRetrying := context.WithCancel(ctx)
	defer stopRetrying()
	reading, stopReading := context.WithCancel(ctx)
	defer stopReading()
	var observer sync.WaitGroup
	observer.Go(func() {
		defer f.Proposer.ForgetPending() // the log does not report the loss of a leader's own records
		for pause := firstRetry; retrying.Err() == nil; pause = min(2*pause, maxRetry) {
			if connected := f.observe(reading, f.newCopier(ctx, a.term), a.from); connected {
				pause = firstRetry
			}
			select {
			case <-retrying.Done():
			case <-time.After(pause):
			}
		}
	})
	f.awaitChange(ctx, a)
	stopRetrying()
	if next := f.assignment(); next.finish && next.term == a.term {
		defer time.AfterFunc(drainTimeout, stopReading).Stop()
	} else {
		stopReading()
	}
	observer.Wait()
}

// observe makes one connection to the ensemble, and reports whether its leader answered.
func (f *follower) observe(ctx context.Context, c *copier, from string) (connected bool) {
	err := c.resume(ctx)
	if shortage := f.Shortage(); shortage != nil {
		err = shortageError{shortage}
	}
	if err == nil {
		err = errors.Join(f.Ensemble.Observe(ctx, from, c.resumedAt, c), c.flush())
	}
	f.link.disconnected(err, c.next)
	if c.connected {
		f.Logger.Warn("the connection to the ensemble has ended", "ensemble", from, "error", err)
	}
	return c.connected
}
