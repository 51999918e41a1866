package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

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
