package core

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/sdk"
)

// stalledLog counts the records that it takes, and commits none.
type stalledLog struct {
	healthyLog
	taken atomic.Int64
}

func (l *stalledLog) FoundingLevel() uint64 { return 0 }

func (l *stalledLog) Propose([]byte) error {
	l.taken.Add(1)
	return nil
}

// Thousands of clients connect at once. The node proposes sessions for 128 of them, and for the next 128 when those have
// their outcome. A client that gives up does not wait for its turn.
func TestSessionsAreOpenedSomeAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := new(stalledLog)
		n := wired(t, Config{}, stalled)
		n.leadership.become(nil)
		n.leadership.noteLeader(1)
		ctx, giveUp := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		for range 5 * maxOpening {
			clients.Go(func() { _, _ = n.Open(ctx, sdk.Login{}) })
		}
		for _, want := range []int64{maxOpening, 2 * maxOpening} {
			if synctest.Wait(); stalled.taken.Load() != want {
				t.Errorf("%d sessions were proposed, want %d", stalled.taken.Load(), want)
			}
			n.opener.pending.failAll(errors.New("lost"))
		}
		giveUp()
		clients.Wait()
	})
}
