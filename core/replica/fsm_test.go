package replica

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/peer"
)

func packed(term uint64, ms int64, records ...string) []byte {
	data := batch.New(0, term)
	for _, r := range records {
		data = batch.AppendRecord(data, []byte(r))
	}
	batch.SetTime(data, ms)
	return data
}

// The records of an entry that raft took in another term than that in which they were packed have no effect, on every node.
func TestRecordsOfAnotherTermAreIgnored(t *testing.T) {
	m := new(testMachine)
	f := &fsm{machine: m, logger: slog.New(slog.DiscardHandler), transport: new(peer.Transport)}
	f.ApplyBatch([]*raft.Log{
		{Index: 5, Term: 3, Data: packed(3, 10, "a", "b")},
		{Index: 6, Term: 4, Data: packed(3, 11, "stale")},
		{Index: 7, Term: 4, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{})},
		{Index: 8, Term: 4, Data: packed(4, 12, "c")},
	})
	if want := []string{"a", "b", "c"}; !slices.Equal(m.records, want) {
		t.Errorf("records %q, want %q", m.records, want)
	}
	var times []int64
	for _, e := range m.entries {
		times = append(times, e.Time)
	}
	if want := []int64{10, 0, 0, 12}; !slices.Equal(times, want) {
		t.Errorf("times of the entries %d, want %d", times, want)
	}
}

// A node that cannot read a committed entry applies the entries before it and nothing more: otherwise its state would differ
// from that of the others.
func TestUnreadableEntryHaltsTheNode(t *testing.T) {
	m := new(testMachine)
	var reason error
	f := &fsm{machine: m, transport: new(peer.Transport), halt: halt{changed: func(err error) { reason = err }}}
	f.ApplyBatch([]*raft.Log{{Index: 1, Term: 1, Data: packed(1, 10, "a")}, {Index: 2, Term: 1, Data: []byte{9}}, {Index: 3, Term: 1, Data: packed(1, 10, "b")}})
	f.ApplyBatch([]*raft.Log{{Index: 4, Term: 1, Data: packed(1, 10, "c")}})
	if want := []string{"a"}; !slices.Equal(m.records, want) || reason == nil || f.halt.err() != reason {
		t.Errorf("records %q, reason %v; want %q and a reason", m.records, reason, want)
	}
	if _, err := f.Snapshot(); err == nil {
		t.Error("the node has captured a snapshot for an index that it has not applied")
	}
}

// The disk of n3 needs a second for a write, those of n1 and n2 a millisecond. A client of n1 or n2 waits for two disks, and
// then finds its writes at n3, even the second one, which n3 has not even begun to write.
func TestFollowerWithASlowDiskIsFresh(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.Disk = disktest.New() }, func(t *testing.T, c *testNodes) {
		c.makeLeader(c.nodes[0])
		c.nodes[0].propose(t, "before")
		c.settle()
		for i, sync := range []time.Duration{time.Millisecond, time.Millisecond, time.Second} {
			c.nodes[i].cfg.Disk.(*disktest.Disk).Slow(sync)
		}
		for i, record := range []string{"a", "b", "c"} {
			c.nodes[i%2].propose(t, record)
			time.Sleep(2 * time.Millisecond)
			synctest.Wait()
			want := []string{"before", "a", "b", "c"}[:i+2]
			for _, n := range c.nodes {
				if got := read(n.testMachine, func() []string { return slices.Clone(n.records) }); !slices.Equal(got, want) {
					t.Errorf("%s has %q, want %q", n.cfg.ID, got, want)
				}
			}
		}
	})
}

// The disk of n3 needs ten times as long as those of the others, and there is always something to write. n3 writes many
// entries at once, and so keeps up.
func TestFollowerWithASlowDiskKeepsUp(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.Disk, c.SegmentSize = disktest.New(), 1<<20 }, func(t *testing.T, c *testNodes) {
		c.makeLeader(c.nodes[0])
		for i, sync := range []time.Duration{time.Millisecond, time.Millisecond, 10 * time.Millisecond} {
			c.nodes[i].cfg.Disk.(*disktest.Disk).Slow(sync)
		}
		for range 5 {
			for range 100 {
				c.nodes[0].propose(t, "x")
				time.Sleep(time.Millisecond)
			}
			synctest.Wait()
			if leader, slow := len(c.nodes[0].state()), len(c.nodes[2].state()); slow < leader-20 {
				t.Errorf("n3 has %d records, and the leader %d", slow, leader)
			}
		}
	})
}

// The network to a follower is cut. The leader continues to answer the clients, however large the entries are: the commit
// notices, some of which have entries, do not block it.
func TestLeaderDoesNotWaitForAFollowerThatIsCutOff(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.SegmentSize = 1 << 20 }, func(t *testing.T, c *testNodes) {
		leader := c.nodes[0]
		c.makeLeader(leader)
		for _, size := range []int{15 << 10, 65450} {
			c.net.Cut("n1", "n3")
			for range 5 {
				records := len(leader.state())
				leader.propose(t, strings.Repeat("x", size))
				if pass(10 * time.Millisecond); len(leader.state()) == records {
					t.Fatalf("the leader has not applied a record of %d bytes", size)
				}
			}
			c.net.Heal()
			c.settle()
		}
	})
}

// follower is an fsm that applies early, and what its leader sends.
func follower() (*fsm, *testMachine, func(commit uint64, entries ...*raft.Log)) {
	m, received := new(testMachine), &peer.Received{Changed: make(chan struct{}, 1)}
	f := &fsm{machine: m, transport: new(peer.Transport), halt: halt{changed: func(error) {}},
		early: earlyApply{received: received, diskErr: func() error { return nil }, caughtUp: make(chan struct{}, 1)}}
	return f, m, func(commit uint64, entries ...*raft.Log) {
		received.Note(peer.MarkNotice(&raft.AppendEntriesRequest{Term: 1, LeaderCommitIndex: commit, Entries: entries}))
		f.applyEarly()
	}
}

func entry(index uint64, record string) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Data: packed(1, 10, record)}
}

func expectRecords(t *testing.T, m *testMachine, want ...string) {
	t.Helper()
	if !slices.Equal(m.records, want) {
		t.Errorf("records %q, want %q", m.records, want)
	}
}

// A follower applies a committed entry while it still writes the entry, and not a second time when raft passes it on.
func TestCommittedEntriesAreAppliedOnce(t *testing.T) {
	f, m, send := follower()
	a, b, c, d := entry(1, "a"), entry(2, "b"), entry(4, "c"), entry(5, "d")
	send(1, a)
	expectRecords(t, m) // the state may be that of a snapshot, whose index only raft knows
	f.ApplyBatch([]*raft.Log{a})
	send(2, b)
	expectRecords(t, m, "a", "b")
	send(4, &raft.Log{Index: 3, Term: 1, Type: raft.LogNoop}, c, d)
	expectRecords(t, m, "a", "b", "c")
	f.ApplyBatch([]*raft.Log{b, c})
	f.ApplyBatch([]*raft.Log{d})
	expectRecords(t, m, "a", "b", "c", "d")
}

// Raft tells the machine of new members between the entries, so no entry behind them is applied early.
func TestMembersAreNotOvertaken(t *testing.T) {
	f, m, send := follower()
	members := &raft.Log{Index: 3, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{})}
	a, b, c := entry(1, "a"), entry(2, "b"), entry(4, "c")
	f.ApplyBatch([]*raft.Log{a})
	send(4, b, members, c)
	expectRecords(t, m, "a", "b")
	f.ApplyBatch([]*raft.Log{b, members})
	send(4)
	expectRecords(t, m, "a", "b", "c")
}

// Raft gives a snapshot the index up to which it has passed on entries. The state must have exactly those.
func TestSnapshotWaitsForRaft(t *testing.T) {
	f, m, send := follower()
	a, b, c := entry(1, "a"), entry(2, "b"), entry(3, "c")
	f.ApplyBatch([]*raft.Log{a})
	send(2, b)
	if _, err := f.Snapshot(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		t.Fatalf("a snapshot of a state that is ahead of raft: %v", err)
	}
	send(3, c)
	expectRecords(t, m, "a", "b") // applying c would delay the snapshot again
	f.ApplyBatch([]*raft.Log{b})
	select {
	case <-f.early.caughtUp:
	default:
		t.Fatal("the delayed snapshot is not taken")
	}
	if _, err := f.Snapshot(); err != nil {
		t.Fatal(err)
	}
	send(3)
	expectRecords(t, m, "a", "b", "c")
}

// Raft passes on one more entry before it takes the delayed snapshot. That makes no second snapshot due.
func TestDelayedSnapshotIsTakenOnce(t *testing.T) {
	f, _, send := follower()
	a, b, c := entry(1, "a"), entry(2, "b"), entry(3, "c")
	f.ApplyBatch([]*raft.Log{a})
	send(2, b)
	if _, err := f.Snapshot(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		t.Fatalf("a snapshot of a state that is ahead of raft: %v", err)
	}
	f.ApplyBatch([]*raft.Log{b})
	<-f.early.caughtUp
	f.ApplyBatch([]*raft.Log{c})
	if _, err := f.Snapshot(); err != nil || len(f.early.caughtUp) > 0 {
		t.Errorf("%d more snapshots are due; error %v", len(f.early.caughtUp), err)
	}
}

// A read waits for the entries that another goroutine applies early.
func TestReadWaitsForEntriesThatAreAppliedEarly(t *testing.T) {
	f, m, send := follower()
	f.ApplyBatch([]*raft.Log{entry(1, "a")})
	begun, finish, read := make(chan struct{}), make(chan struct{}), make(chan struct{})
	m.onApply = func(Entry) {
		close(begun)
		<-finish
	}
	go send(2, entry(2, "b"))
	<-begun
	go func() {
		f.catchUp(true)
		close(read)
	}()
	select {
	case <-read:
		t.Error("the read did not wait")
	case <-time.After(20 * time.Millisecond):
	}
	close(finish)
	<-read
}

// A client can know of a write before this follower knows that it is committed. A read waits for the notice, but not for
// long, and only once for what may never be committed.
func TestReadWaitsForTheCommitNotice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, m, send := follower()
		f.ApplyBatch([]*raft.Log{entry(1, "a")})
		waited := func(follower bool) time.Duration {
			began := time.Now()
			f.catchUp(follower)
			return time.Since(began)
		}
		if got := waited(true); got != 0 {
			t.Errorf("a read waited %v, and nothing is being written", got)
		}
		send(1, entry(2, "b"))
		if got := waited(false); got != 0 {
			t.Errorf("a read waited %v on a node that follows nobody", got)
		}
		time.AfterFunc(commitWait/2, func() {
			f.early.received.Note(peer.MarkNotice(&raft.AppendEntriesRequest{Term: 1, LeaderCommitIndex: 2, Entries: []*raft.Log{entry(3, "c")}}))
		})
		if got := waited(true); got != commitWait/2 {
			t.Errorf("a read waited %v for the notice, want %v", got, commitWait/2)
		}
		expectRecords(t, m, "a", "b")
		for _, want := range []time.Duration{commitWait, 0} {
			if got := waited(true); got != want {
				t.Errorf("a read waited %v for an entry that is not committed, want %v", got, want)
			}
		}
	})
}

// n3 is removed while its slow disk lags 300 entries behind. Raft sends it one last message, which has 64. The leader sends
// the rest itself, so n3 learns of its removal.
func TestRemovedNodeThatLagsLearnsOfIt(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.Disk, c.SegmentSize, c.SnapshotThreshold = disktest.New(), 1<<20, 1000 }, func(t *testing.T, c *testNodes) {
		leader, n3 := c.nodes[0], c.nodes[2]
		c.makeLeader(leader)
		c.settle()
		n3.cfg.Disk.(*disktest.Disk).Slow(400 * time.Millisecond)
		for range 300 {
			leader.propose(t, "meanwhile")
			pass(time.Millisecond)
		}
		if _, err := leader.log.Remove(soon(t), "n3", 0); err != nil {
			t.Fatal(err)
		}
		pass(5 * time.Second)
		if lists := n3.lists(); strings.Contains(lists[len(lists)-1], "n3") {
			t.Errorf("n3 has the member lists %q", lists)
		}
	})
}

// A client of n1 writes without a pause. Both followers apply each write before the next write, though they have no clients.
func TestFollowersAreFreshInASeriesOfWrites(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.Disk, c.SegmentSize = disktest.New(), 1<<20 }, func(t *testing.T, c *testNodes) {
		c.makeLeader(c.nodes[0])
		c.settle()
		applied := func(i int) int { return read(c.nodes[i].testMachine, func() int { return len(c.nodes[i].records) }) }
		for i := range 50 {
			c.nodes[0].propose(t, "x")
			// Six messages take less time. The leader's first entries may not be sent early.
			if pass(900 * time.Microsecond); i >= 10 && (applied(1) != i+1 || applied(2) != i+1) {
				t.Fatalf("n2 has %d and n3 has %d of %d writes", applied(1), applied(2), i+1)
			}
		}
	})
}
