package peer

import (
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// writeWithout sends the next entry while the leader defers writes, and commits it without an ack of this follower.
func (s *seriesTest) writeWithout(size int) {
	s.index++
	s.offer([]*raft.Log{{Index: s.index, Term: 1, Data: make([]byte, size)}}, true)
	s.announce(s.index, false)
}

// whenLate continues a story in which the follower's ack was too late for entry 101, the last of a long series.
func whenLate(t *testing.T, extended bool, story func(*testing.T, *seriesTest)) {
	afterHundred(t, 0, func(t *testing.T, s *seriesTest) {
		s.replied(ack{end: position{100, 1}, success: true, idle: true, extended: extended})
		s.writeWithout(0)
		s.want(t, "entry with commit 100")
		story(t, s)
	})
}

func TestLateFollowerWritesSixEntriesTogether(t *testing.T) {
	whenLate(t, true, func(t *testing.T, s *seriesTest) {
		for _, kind := range []string{"deferred ", "deferred ", "deferred ", "deferred ", "deferred ", "", "deferred "} {
			s.writeWithout(100)
			s.want(t, fmt.Sprint(kind, "entry with commit ", s.index-1))
		}
		wait(time.Hour)
		s.want(t, "notice 108")
	})
}

func TestOnlySmallWritesAreDeferred(t *testing.T) {
	whenLate(t, true, func(t *testing.T, s *seriesTest) {
		for _, size := range []int{1025, 1024, 1024, 1} {
			s.writeWithout(size)
		}
		s.want(t, "entry with commit 101", "deferred entry with commit 102", "deferred entry with commit 103", "entry with commit 104")
	})
}

func TestMemberOfAnEarlierReleaseDefersNoWrite(t *testing.T) {
	whenLate(t, false, func(t *testing.T, s *seriesTest) {
		s.writeWithout(0)
		s.want(t, "entry with commit 101")
	})
}

func TestFollowerWithClientsDefersNoWrite(t *testing.T) {
	whenLate(t, true, func(t *testing.T, s *seriesTest) {
		s.replied(ack{end: position{101, 1}, success: true})
		s.writeWithout(0)
		s.want(t, "notice 101", "entry with commit 101", "notice 102")
	})
}

// The other follower stalls. The leader asks this one for its write, commits with it, and lets it write the next entry at
// once.
func TestLeaderAsksForADeferredWriteThatItNeeds(t *testing.T) {
	whenLate(t, true, func(t *testing.T, s *seriesTest) {
		s.index++
		s.offer(entries(102, 102), true)
		wait(overdue - time.Microsecond)
		s.want(t, "deferred entry with commit 101")
		wait(time.Microsecond)
		s.want(t, "notice 101")
		s.replied(ack{end: position{102, 1}, success: true, idle: true})
		s.announce(102, false)
		s.writeWithout(0)
		s.want(t, "entry with commit 102")
	})
}

// The test plays the leader. The follower defers the entries 6 and 7, and can apply entry 6 all the same. Each of these
// events makes it write both.
func TestWhatEndsADeferral(t *testing.T) {
	send := func(message string) func(*testing.T, net.Conn) {
		return func(t *testing.T, conn net.Conn) { mustWrite(t, conn, message) }
	}
	for name, c := range map[string]struct {
		event func(*testing.T, net.Conn)
		want  []uint64
	}{
		"an ordinary entry":     {send(string(appendMessage(nil, earlyMessage(8, nil)))), []uint64{6, 7, 8}},
		"a commit notice":       {send(streamNotice), []uint64{6, 7}},
		"a stored notice":       {send(streamStored), []uint64{6, 7}},
		"the end of the stream": {func(_ *testing.T, conn net.Conn) { _ = conn.Close() }, []uint64{6, 7}},
		"silence":               {func(*testing.T, net.Conn) { wait(writeDelay - time.Millisecond) }, []uint64{6, 7}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(t)
				follower, conn := n.startTransport(t, "n2"), n.connect(t, "n2")
				seventh := mark(earlyMessage(7, nil), deferredMark)
				seventh.LeaderCommitIndex = 6
				mustWrite(t, conn, streamHello+streamDeferred+string(appendMessage(nil, seventh)))
				wait(time.Millisecond)
				if toRaft, ready := len(follower.Consumer()), follower.Received.Ready(); toRaft != 0 || ready != 6 {
					t.Errorf("raft has %d messages, and entry %d can be applied; want 0 and 6", toRaft, ready)
				}
				c.event(t, conn)
				if wait(time.Millisecond); len(follower.Consumer()) != 1 {
					t.Fatal("the follower does not write")
				}
				accept(t, follower.Consumer(), 6, c.want...)()
			})
		})
	}
}

// One client writes to three servers with raft. If they queue for one disk, a follower soon writes six entries at a time.
// With a disk for each, they nearly always write every entry alone. Then a follower stops, and the client hardly notices.
func TestWritesAreDeferredOnASharedDisk(t *testing.T) {
	const writeTime, count = 300 * time.Microsecond, 1000
	for _, c := range []struct{ disks, least, most int64 }{{1, 2100, 2600}, {3, 2700, 3010}} {
		synctest.Test(t, func(t *testing.T) {
			n, disks := newNetwork(t), make(chan struct{}, c.disks)
			var servers []*server
			for _, id := range []string{"n1", "n2", "n3"} {
				s := newServer(t, id, members("n1", "n2", "n3"))
				s.store.writeTime, s.store.disks = writeTime, disks
				s.start(t, n, nil)
				servers = append(servers, s)
			}
			leader, followers := leaderOf(t, servers...)
			for range 2 { // early appends begin when a follower has everything
				wait(time.Second)
				leader.apply(t, "x")
			}
			wait(time.Second)
			write := func() (slowest time.Duration) {
				for range count {
					start := time.Now()
					leader.apply(t, "x")
					slowest = max(slowest, time.Since(start))
				}
				return slowest
			}
			diskWrites := func() (sum int64) {
				write()
				for _, s := range servers {
					sum += s.store.writes.Swap(0)
				}
				return sum
			}
			diskWrites() // the leader finds the faster way
			if got := diskWrites(); got < c.least || got > c.most {
				t.Errorf("%d disks wrote %d times, want %d to %d", c.disks, got, c.least, c.most)
			}
			prompt, other := followers[0], followers[1]
			for i := 0; other.lastIndex()+3 > prompt.lastIndex(); i++ { // until a follower has deferred several writes
				if leader.apply(t, "x"); i == count {
					t.Fatalf("%d disks: no write is deferred", c.disks)
				}
				if prompt.lastIndex() < other.lastIndex() {
					prompt, other = other, prompt
				}
			}
			n.Cut(leader.id, prompt.id)
			if slowest := write(); slowest > overdue+5*writeTime {
				t.Errorf("%d disks: a write took %v after a follower was cut off", c.disks, slowest)
			}
			if wait(time.Second); len(other.texts()) != len(leader.texts()) {
				t.Errorf("%d disks: the other follower has %d of %d entries", c.disks, len(other.texts()), len(leader.texts()))
			}
		})
	}
}

// The follower is busy, so entry 6 still waits when the deferred entry 7 arrives. The leader may need entry 6 at once.
func TestDeferredEntryDoesNotDelayAnEarlierOne(t *testing.T) {
	r := newRelay()
	r.send(earlyMessage(6, nil))
	r.send(mark(earlyMessage(7, nil), deferredMark))
	if req, _ := r.take(); req == nil || len(req.Entries) != 2 {
		t.Errorf("raft gets %+v, want both entries", req)
	}
}
