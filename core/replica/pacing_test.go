package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/simnet"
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

// stored tells the proposer that its next entry is on the leader's disk.
func (p *proposer) stored() {
	p.onStored([]*raft.Log{{Type: raft.LogCommand, Term: p.term}})
	synctest.Wait()
}

// Raft refuses an entry during a handover, and the proposer learns of that only after the earlier entries are committed.
func TestNothingOverlapsAnEntryThatRaftHasNotStored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, r := testProposer()
		p.setDistance(32 * time.Millisecond)
		mustPropose(t, p, "stored", "refused")
		p.stored()
		r.check(t, []string{"stored"})
		pass(4 * time.Millisecond)
		mustPropose(t, p, "behind")
		pass(time.Second)
		r.outcomes <- nil
		r.outcomes <- raft.ErrLeadershipTransferInProgress
		r.check(t, []string{"stored"}, []string{"refused"})
		close(r.outcomes)
		if p.Close(errClosed); !errors.Is(p.Err(), raft.ErrLeadershipTransferInProgress) {
			t.Errorf("the proposer broke because of %v", p.Err())
		}
	})
}

// The first entry of a term can reach the disk before the leader reports stored entries to its proposer.
func TestEntriesOverlapAfterAnUnreportedEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, r := testProposer()
		p.setDistance(32 * time.Millisecond)
		mustPropose(t, p, "unreported")
		p.committed()
		mustPropose(t, p, "a", "b")
		p.stored()
		pass(4 * time.Millisecond)
		r.check(t, []string{"unreported"}, []string{"a"}, []string{"b"})
		close(r.outcomes)
		p.Close(errClosed)
	})
}

func TestSmallEntryLeavesTheTimeForALargeEntryBeforeIt(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.SegmentSize = 4 << 20 }, func(t *testing.T, c *testNodes) {
		leader, followers := c.spread()
		for _, n := range followers {
			c.net.Limit(n.cfg.ID, 200<<10)
		}
		leader.propose(t, string(make([]byte, 1500<<10)))
		pass(10 * time.Millisecond)
		leader.propose(t, "small")
		pass(30 * time.Second)
		if records := c.same(); len(records) != 2 || leader.losses() > 0 {
			t.Errorf("%d records are applied, and the leader has lost its route %d times", len(records), leader.losses())
		}
	})
}

func TestOverlapHasLimits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		roundTrip   time.Duration
		size, wants int
	}{
		"near members":  {time.Millisecond, 1, 1},
		"small entries": {32 * time.Millisecond, 1, maxOverlap},
		"large entries": {32 * time.Millisecond, maxOverlapBytes / 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, r := testProposer()
				p.setDistance(c.roundTrip)
				for range min(2*maxOverlap, 3*c.wants) {
					mustPropose(t, p, string(make([]byte, c.size)))
					p.stored()
					pass(c.roundTrip)
				}
				if len(r.entries) != c.wants {
					t.Errorf("raft has %d uncommitted entries, want %d", len(r.entries), c.wants)
				}
				p.breakOff(errClosed)
				close(r.outcomes)
				p.Close(errClosed)
			})
		})
	}
}

// spread puts 30 ms between the nodes, and waits until the leader knows that.
func (c *testNodes) spread() (leader *testNode, followers []*testNode) {
	c.net.SetLatency(15 * time.Millisecond)
	pass(2 * time.Minute)
	return c.leader()
}

// A handover fails while a client writes without waiting, and while the earlier entries wait for a slow follower. Records
// may be lost then, but only the last records of a route.
func TestFailedHandoverLeavesNoHole(t *testing.T) {
	t.Parallel()
	var slow atomic.Bool
	tune := func(c *Config) {
		c.wrapAppend = func(_ raft.ServerID, send peer.Append) peer.Append {
			return func(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
				for slow.Load() {
					time.Sleep(10 * time.Millisecond)
				}
				return send(req, resp)
			}
		}
	}
	inBubble(t, 3, tune, func(t *testing.T, c *testNodes) {
		leader, followers := c.spread()
		to := followers[0].cfg.ID
		c.kill(followers[0])
		count, routes := 0, make(map[route]bool)
		write := func(period, pause time.Duration) {
			for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(pause) {
				if now := leader.log.proposals.current(); now != nil {
					routes[now] = true
					count++
					_ = now.Propose(fmt.Appendf(nil, "%d %d", len(routes), count)) // a route that refuses a record takes no more
				}
			}
		}
		for _, pause := range []time.Duration{2 * time.Millisecond, 20 * time.Millisecond, 60 * time.Millisecond} {
			slow.Store(true)
			write(100*time.Millisecond, pause)
			handover := leader.log.raft.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(simnet.Addr(to)))
			write(leader.log.cfg.ElectionTimeout+150*time.Millisecond, pause)
			slow.Store(false)
			write(time.Second, pause)
			if handover.Error() == nil {
				t.Error("a node that is down has taken the leadership")
			}
		}
		last := make(map[string]int) // of each route
		for _, record := range c.same() {
			var route string
			var number int
			if _, err := fmt.Sscan(record, &route, &number); err != nil {
				t.Fatal(err)
			}
			if before, ok := last[route]; ok && number != before+1 {
				t.Fatalf("a hole: record %d follows record %d", number, before)
			}
			last[route] = number
		}
		if len(last) < 2 {
			t.Error("no handover has broken a route")
		}
	})
}

func TestDistantFollowerCatchesUpFromTheLogAfterAMinute(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes a minute with the race detector")
	}
	inBubble(t, 3, func(c *Config) { c.Disk, c.SegmentSize = disktest.New(), 1<<20 }, func(t *testing.T, c *testNodes) {
		leader, followers := c.spread()
		away, before := followers[0], leader.log.raft.LastIndex()
		c.kill(away)
		for i := range 15_000 {
			leader.propose(t, strconv.Itoa(i))
			time.Sleep(4 * time.Millisecond)
		}
		if err := leader.log.raft.writeSnapshot(); err != nil {
			t.Fatal(err)
		}
		c.start(away)
		pass(time.Minute)
		if entries := leader.log.raft.LastIndex() - before; len(c.same()) != 15_000 || away.restored > 0 || entries < 10_000 {
			t.Errorf("after %d entries, the follower has restored %d snapshots", entries, away.restored)
		}
	})
}

// A round that began before a call proves nothing to that call, so no call takes less than a round trip.
func TestOverlappingRoundsBeginAfterTheirCalls(t *testing.T) {
	t.Parallel()
	for roundTrip, most := range map[time.Duration]float64{time.Millisecond: 2, 32 * time.Millisecond: 1.25} {
		synctest.Test(t, func(t *testing.T) {
			r := rounds{wanted: make(signal, 1)}
			r.noteRoundTrip(roundTrip)
			go r.run(t.Context(), func(_ context.Context, slot int) error {
				time.Sleep(roundTrip)
				if slot == 3 { // its connection is slow
					time.Sleep(roundTrip / 2)
				}
				return nil
			})
			var calls sync.WaitGroup
			took := make([]time.Duration, 100)
			for i := range took {
				calls.Go(func() {
					began := time.Now()
					<-r.join().done
					took[i] = time.Since(began)
				})
				time.Sleep(roundTrip / 21)
			}
			calls.Wait()
			if slowest := float64(slices.Max(took)) / float64(roundTrip); slices.Min(took) < roundTrip || slowest > most || slowest < most-0.1 {
				t.Errorf("with a round trip of %v, calls take from %v to %v", roundTrip, slices.Min(took), slices.Max(took))
			}
		})
	}
}
