package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// endElections sets all timeouts to an hour: from now on only a transfer of leadership can make a leader.
func (c *testNodes) endElections() {
	for _, n := range c.nodes {
		n.cfg.HeartbeatTimeout, n.cfg.ElectionTimeout = time.Hour, time.Hour
		err := n.log.raft.tune(func(r *raft.ReloadableConfig) { r.HeartbeatTimeout, r.ElectionTimeout = time.Hour, time.Hour })
		if err != nil {
			c.t.Fatal(err)
		}
	}
}

// lastOf gives the last calls of a machine.
func lastOf(n *testNode, count int) []string {
	calls := read(n.testMachine, func() []string { return slices.Clone(n.calls) })
	return calls[max(0, len(calls)-count):]
}

// When the leader dies, a follower that has proposed records learns, in this order, that they may be lost, that there is no
// leader, and then of the next leader. One that has proposed none learns of no loss.
func TestMachineHearsOfALostLeader(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		followers[0].propose(t, "before")
		c.same()
		c.kill(leader)
		c.settle()
		for i, n := range followers {
			want := []string{"records may be lost", "no leader"}[i:]
			got := lastOf(n, len(want)+1)
			if next := got[len(want)]; !slices.Equal(got[:len(want)], want) || next != "lead" && !strings.HasPrefix(next, "follow n") {
				t.Errorf("%s was told %q, want %q and then the next leader", n.cfg.ID, got, want)
			}
		}
		if slices.Contains(followers[1].calls, "records may be lost") {
			t.Errorf("%s has proposed nothing and was told %q", followers[1].cfg.ID, followers[1].calls)
		}
	})
}

// A leader that has lost its majority gives up, and says that its records may be lost.
func TestLeaderWithoutMajorityGivesUp(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		for _, n := range followers {
			c.kill(n)
		}
		leader.propose(t, "not committed")
		c.settle()
		if got, want := lastOf(leader, 3), []string{"lead", "records may be lost", "no leader"}; !slices.Equal(got, want) {
			t.Errorf("the leader was told %q, want %q", got, want)
		}
		if err := leader.log.Propose(nil); !errors.Is(err, ErrNoLeader) {
			t.Errorf("propose: %v, want ErrNoLeader", err)
		}
	})
}

// When only the stream to a leader breaks, the follower hears once of a loss, and follows the same leader again.
func TestBrokenStream(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		n := followers[0]
		n.propose(t, "before")
		c.same()
		if got := leader.log.Status().Followers; !slices.Equal(got, []string{followers[0].cfg.ID, followers[1].cfg.ID}) {
			t.Errorf("the leader has the followers %q", got)
		}
		if got := n.log.Status().Followers; got != nil {
			t.Errorf("a follower has the followers %q", got)
		}
		c.net.Break(n.cfg.ID, leader.cfg.ID)
		c.settle()
		n.propose(t, "after")
		c.same()
		if got, want := lastOf(n, 3), []string{"records may be lost", "no leader", "follow " + leader.cfg.ID}; !slices.Equal(got, want) {
			t.Errorf("the follower was told %q, want %q", got, want)
		}
	})
}

// One node after the other is stopped in order and started again. Leadership is handed over each time, nothing is lost, and
// the records of each node stay in their order.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		c.endElections()
		var want []string
		propose := func(n *testNode, record string) {
			n.propose(t, record)
			want = append(want, record)
			c.same()
		}
		for i, stopped := range c.nodes {
			for _, n := range c.nodes {
				propose(n, fmt.Sprintf("before %d from %s", i, n.cfg.ID))
			}
			c.stop(stopped)
			c.settle()
			for _, n := range c.running() {
				propose(n, fmt.Sprintf("without %s from %s", stopped.cfg.ID, n.cfg.ID))
			}
			c.start(stopped)
			c.settle()
		}
		if got := c.same(); !slices.Equal(got, want) {
			t.Errorf("records %q, want %q", got, want)
		}
	})
}

// A leader that is closed while it writes a snapshot hands leadership over first.
func TestLeaderIsClosedWhileItWritesASnapshot(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		c.endElections()
		leader, followers := c.leader()
		leader.propose(t, "a")
		c.same()
		writing, finish := make(chan struct{}), make(chan struct{})
		read(leader.testMachine, func() bool {
			leader.onSave = func() { close(writing); <-finish }
			return true
		})
		leader.log.fsm.size.due.send()
		<-writing
		closed := make(chan struct{})
		go func() { c.stop(leader); close(closed) }()
		c.settle()
		followers[0].propose(t, "b")
		c.settle()
		if got := followers[1].state(); !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("the others have %q while the old leader writes its snapshot", got)
		}
		close(finish)
		<-closed
	})
}

// An idle follower applies a record at once, although raft would tell it of the commit only after an hour.
func TestFollowersLearnOfCommitsAtOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, func(c *Config) { c.CommitTimeout = time.Hour }, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		leader.propose(t, "a")
		pass(100 * time.Millisecond)
		if got := followers[0].state(); len(got) != 1 {
			t.Errorf("the follower has applied %d records after 100 ms", len(got))
		}
	})
}

// Entries that are sent early get lost, arrive twice, or arrive after newer ones, and leaders die meanwhile. All nodes apply
// the same, and nothing that was applied is taken back.
func TestEarlyEntriesOnABadNetwork(t *testing.T) {
	t.Parallel()
	tune := func(c *Config) { c.wrapAppend, c.CommitTimeout = badNetwork(uint64(c.ID[1])), 10*time.Millisecond }
	inBubble(t, 3, tune, func(t *testing.T, c *testNodes) {
		var kept []string
		for round := range 3 {
			leader, _ := c.leader()
			for i := range 200 {
				for _, n := range c.nodes {
					_ = n.log.Propose(fmt.Appendf(nil, "%d %s %d", round, n.cfg.ID, i)) // fails while the leader changes
				}
				pass(time.Millisecond)
			}
			applied := leader.state()
			if len(applied) < len(kept)+200 || !slices.Equal(applied[:len(kept)], kept) {
				t.Fatalf("the leader has applied %d records, and before it were %d", len(applied), len(kept))
			}
			kept = applied
			c.kill(leader)
			c.settle()
			c.start(leader)
			c.settle()
		}
		if got := c.same(); !slices.Equal(got[:len(kept)], kept) {
			t.Error("records that were applied have changed")
		}
	})
}

// badNetwork loses, repeats and reorders the messages with early entries.
func badNetwork(seed uint64) func(raft.ServerID, peer.Append) peer.Append {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 0))
	older := make(map[raft.ServerID]*raft.AppendEntriesRequest)
	return func(to raft.ServerID, send peer.Append) peer.Append {
		return func(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
			mu.Lock()
			fate, again := random.IntN(8), older[to]
			older[to] = req
			mu.Unlock()
			ignored := new(raft.AppendEntriesResponse)
			switch fate {
			case 0:
				return errors.New("the message was lost")
			case 1:
				return errors.Join(errors.New("the reply was lost"), send(req, ignored))
			case 2:
				_ = send(req, ignored)
			case 3:
				if again != nil {
					_ = send(again, ignored)
				}
			}
			return send(req, resp)
		}
	}
}

// proposeInTurn proposes each record when the cluster has finished with the one before.
func (n *testNode) proposeInTurn(t *testing.T, records ...string) {
	t.Helper()
	for _, record := range records {
		n.propose(t, record)
		pass(50 * time.Millisecond)
	}
}

func TestOnlyVoterAppliesNothingThatIsNotOnItsDisk(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	inBubble(t, 1, func(c *Config) { c.Disk = disk }, func(t *testing.T, c *testNodes) {
		n := c.nodes[0]
		n.proposeInTurn(t, "a")
		disk.Slow(time.Second)
		if n.proposeInTurn(t, "b"); !slices.Equal(n.state(), []string{"a"}) {
			t.Errorf("during the sync the node has %q", n.state())
		}
		c.settle()
		disk.Fail(disktest.Sync)
		n.propose(t, "c")
		if c.settle(); !slices.Equal(n.state(), []string{"a", "b"}) {
			t.Errorf("after a failed sync the node has %q", n.state())
		}
	})
}

// An observer counts for no majority. When it gets a vote, the leader's own disk is no longer enough.
func TestLeaderNeedsTheAckOfANewVoter(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		leader := c.nodes[0]
		c.joinObserver("n2", leader)
		leader.proposeInTurn(t, "a")
		leader.proposeInTurn(t, "b")
		if _, err := leader.log.Promote(soon(t), "n2", 0); err != nil {
			t.Fatal(err)
		}
		leader.proposeInTurn(t, "c")
		if got := c.same(); !slices.Equal(got, []string{"a", "b", "c"}) {
			t.Errorf("the nodes have %q", got)
		}
		c.net.Cut("n1", "n2")
		if leader.proposeInTurn(t, "d"); slices.Contains(leader.state(), "d") {
			t.Error("the leader applied an entry that only one of two voters has")
		}
	})
}

// slowDisks starts a cluster with the leader n1, and writes the record b there. Each disk then takes so many milliseconds.
func slowDisks(t *testing.T, milliseconds []time.Duration, story func(t *testing.T, leader *testNode)) {
	inBubble(t, len(milliseconds), func(c *Config) { c.Disk = disktest.New() }, func(t *testing.T, c *testNodes) {
		leader := c.nodes[0]
		c.makeLeader(leader)
		leader.proposeInTurn(t, "a", "a")
		for i, n := range c.nodes {
			n.cfg.Disk.(*disktest.Disk).Slow(milliseconds[i] * time.Millisecond)
		}
		leader.propose(t, "b")
		story(t, leader)
		if got := c.same(); !slices.Equal(got, []string{"a", "a", "b"}) {
			t.Errorf("the nodes have %q", got)
		}
	})
}

// In each cluster a majority, and the leader among it, has the entry after 6 ms.
func TestLeaderAppliesAnEntryWhenAMajorityHasIt(t *testing.T) {
	for _, disks := range [][]time.Duration{{2, 6, 9}, {6, 2, 9}, {6, 2, 2}, {2, 2, 6, 9}, {2, 9, 6, 9, 2}} {
		slowDisks(t, disks, func(t *testing.T, leader *testNode) {
			if pass(5 * time.Millisecond); leader.has("b") {
				t.Errorf("disks %d: the leader has applied the entry too early", disks)
			}
			if pass(2 * time.Millisecond); !leader.has("b") {
				t.Errorf("disks %d: the leader has not applied the entry", disks)
			}
		})
	}
}

// withoutAcks starts a cluster whose leader n1 has the slowest disk, and writes the record b at the node that prepare
// returns. While the leader writes it, the test cuts what all followers send to the leader, and then continues the story.
func withoutAcks(t *testing.T, voters int, prepare func(*testNodes) *testNode, story func(*testing.T, *testNodes, *testNode)) {
	inBubble(t, voters, func(c *Config) { c.Disk = disktest.New() }, func(t *testing.T, c *testNodes) {
		c.makeLeader(c.nodes[0])
		origin := prepare(c)
		origin.proposeInTurn(t, "a", "a")
		for _, n := range c.nodes {
			n.cfg.Disk.(*disktest.Disk).Slow(2 * time.Millisecond)
		}
		c.nodes[0].cfg.Disk.(*disktest.Disk).Slow(5 * time.Millisecond)
		origin.propose(t, "b")
		pass(time.Millisecond)
		for _, n := range c.nodes[1:] {
			c.net.CutOneWay(n.cfg.ID, "n1")
		}
		story(t, c, origin)
		c.net.Heal()
	})
}

func secondNode(c *testNodes) *testNode { return c.nodes[1] }

func (n *testNode) has(record string) bool {
	return read(n.testMachine, func() bool { return slices.Contains(n.records, record) })
}

// The follower answers its client when the leader's write has ended, although the leader has no ack. The client may then ask
// another node, so reads there wait for the commit.
func TestFollowerOfThreeDoesNotWaitForItsAckToArrive(t *testing.T) {
	withoutAcks(t, 3, secondNode, func(t *testing.T, c *testNodes, origin *testNode) {
		if pass(3 * time.Millisecond); origin.has("b") {
			t.Error("the follower has applied an entry that the leader still writes")
		}
		if pass(2 * time.Millisecond); !origin.has("b") || c.nodes[0].has("b") {
			t.Errorf("the follower has the record: %v; the leader: %v; want only the follower", origin.has("b"), c.nodes[0].has("b"))
		}
		time.AfterFunc(time.Millisecond, c.net.Heal)
		if c.nodes[0].log.CatchUp(true); !c.nodes[0].has("b") {
			t.Error("a read at the leader misses the write")
		}
	})
}

// The leader dies without having committed the entry that a follower has applied. The third node lacks the entry, and only
// that follower can lead next.
func TestEntryThatAFollowerHasCommittedOutlivesTheLeader(t *testing.T) {
	cutThird := func(c *testNodes) *testNode {
		c.net.Cut("n1", "n3")
		return c.nodes[1]
	}
	withoutAcks(t, 3, cutThird, func(t *testing.T, c *testNodes, origin *testNode) {
		if pass(10 * time.Millisecond); !origin.has("b") {
			t.Fatal("the follower has not applied the record")
		}
		c.kill(c.nodes[0])
		c.net.Heal()
		c.settle()
		if got := c.same(); !slices.Equal(got, []string{"a", "a", "b"}) {
			t.Errorf("the follower and the third node have %q", got)
		}
	})
}

// The follower has written the entry, but the leader's write fails. One disk is no majority.
func TestFollowerAppliesNothingThatTheLeaderFailedToWrite(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, func(c *Config) { c.Disk = disktest.New() }, func(t *testing.T, c *testNodes) {
		leader, origin := c.nodes[0], c.nodes[1]
		c.makeLeader(leader)
		origin.proposeInTurn(t, "a", "a")
		before := origin.log.raft.LastIndex()
		leader.cfg.Disk.(*disktest.Disk).Fail(disktest.Sync)
		if origin.proposeInTurn(t, "b"); origin.has("b") || origin.log.raft.LastIndex() != before+1 {
			t.Errorf("the follower has written %d entries, want 1; applied: %v", origin.log.raft.LastIndex()-before, origin.has("b"))
		}
	})
}

func TestFollowerWaitsForTheLeaderIfTheTwoAreNoMajority(t *testing.T) {
	observer := func(c *testNodes) *testNode { return c.joinObserver("n4", c.nodes[0]) }
	for voters, origin := range map[int]func(*testNodes) *testNode{2: observer, 4: secondNode} {
		withoutAcks(t, voters, origin, func(t *testing.T, _ *testNodes, origin *testNode) {
			if pass(20 * time.Millisecond); origin.has("b") {
				t.Errorf("%s has applied an entry without a majority of %d voters", origin.cfg.ID, voters)
			}
		})
	}
}
