package replica

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
)

const commitTime = 2 * time.Millisecond

// timedLog is a proposer whose entries take commitTime each.
type timedLog struct {
	*proposer
	t       *testing.T
	writers sync.WaitGroup
	notices bool // the writers get their answers before the commit, as after a stored notice

	mu      sync.Mutex      // guards the two below, and orders the writes
	waiting []chan struct{} // for each unanswered write, oldest first
	times   []time.Duration // of the answered writes
}

func newTimedLog(t *testing.T) *timedLog {
	l := &timedLog{t: t}
	l.proposer = newProposer(7, 1<<20, time.Now, l.submit, func() {}, nil)
	t.Cleanup(func() { l.Close(errClosed) })
	return l
}

func (l *timedLog) submit(entry []byte) outcome {
	_, _, records, err := batch.Decode(nil, entry)
	return func() error {
		<-time.After(commitTime * 3 / 4)
		early := l.notices && !l.hasQueued()
		if early {
			l.noteStoredNotice()
			l.answer(len(records))
		}
		<-time.After(commitTime / 4)
		l.onCommit([]*raft.Log{{Type: raft.LogCommand, Term: l.term}})
		if !early {
			l.answer(len(records))
		}
		return err
	}
}

func (l *timedLog) answer(writes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, done := range l.waiting[:writes] {
		close(done)
	}
	l.waiting = l.waiting[writes:]
}

// write proposes a small record, and waits for its answer.
func (l *timedLog) write() { l.writeRecord([]byte("record")) }

func (l *timedLog) writeRecord(record []byte) {
	began, done := time.Now(), make(chan struct{})
	l.mu.Lock()
	l.waiting = append(l.waiting, done)
	err := l.Propose(record)
	l.mu.Unlock()
	if err != nil {
		l.t.Error(err)
		return
	}
	<-done
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times = append(l.times, time.Since(began))
}

// startWriter starts a client that pauses before each of its writes, and waits for each answer.
func (l *timedLog) startWriter(writes int, pause time.Duration) {
	l.writers.Go(func() {
		for range writes {
			<-time.After(pause)
			l.write()
		}
	})
}

// expect waits for the writers, and checks that a percentage of their writes has taken so many commit times at most.
func (l *timedLog) expect(percent int, commits float64) {
	l.t.Helper()
	l.writers.Wait()
	slices.Sort(l.times)
	if got := float64(l.times[(len(l.times)-1)*percent/100]) / float64(commitTime); got > commits {
		l.t.Errorf("%d %% of the writes take up to %.2f commit times, want %.2f", percent, got, commits)
	}
	l.times = nil
}

// Eight clients write again soon after each answer. They share one entry, so a write waits for one commit and not for two.
func TestWaitingWritersShareAnEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newTimedLog(t)
		for i := range time.Duration(8) {
			l.startWriter(500, (i+1)*commitTime/40)
		}
		l.expect(90, 1.2)
	})
}

// A single client is never held, even if its next write arrives before the leader has committed the last.
func TestASingleWriterIsNotHeld(t *testing.T) {
	t.Parallel()
	for _, notices := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := newTimedLog(t)
			l.notices = notices
			l.startWriter(200, commitTime/8)
			l.expect(100, 1)
		})
	}
}

// A small write arrives during the commit of a large one. It does not wait for the writer of that one to return.
func TestASmallWriteIsNotHeldForALargeOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newTimedLog(t)
		l.writers.Go(func() { l.writeRecord(make([]byte, 8<<10)) })
		l.startWriter(1, commitTime/2)
		l.expect(100, 1.5)
	})
}

// One of two clients stops. The other waits for it once, for one commit time.
func TestAHoldEndsWithoutTheMissingWriter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newTimedLog(t)
		l.startWriter(50, commitTime/10)
		l.startWriter(500, commitTime/20)
		l.expect(100, 2)
		l.startWriter(50, commitTime/20)
		l.expect(100, 1)
	})
}

// Clients that write at their own pace do not come back after an answer. The holds pause, so a write waits for the entry
// before its own and no longer. They resume when waiting writers follow.
func TestHoldsPauseForIndependentWriters(t *testing.T) {
	t.Parallel()
	for _, perCommit := range []float64{0.5, 2, 8} {
		synctest.Test(t, func(t *testing.T) {
			l, random := newTimedLog(t), rand.New(rand.NewPCG(1, 2))
			for range int(4000 * perCommit) {
				<-time.After(time.Duration(random.ExpFloat64() / perCommit * float64(commitTime)))
				l.writers.Go(l.write)
			}
			l.expect(99, 2)
			l.startWriter(maxHoldPause, commitTime/10)
			l.startWriter(maxHoldPause, commitTime/20)
			l.expect(40, 1.1)
		})
	}
}
