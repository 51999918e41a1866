package replica

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/membership"
)

// These tests show when a node that was restored alone may serve.

// restoreLog gives a node a new folder with the log of a stopped node.
func (c *testNodes) restoreLog(from string, n *testNode, implied bool, voters ...*testNode) {
	c.t.Helper()
	old, err := disk.OpenFolder(from)
	if err != nil {
		c.t.Fatal(err)
	}
	defer old.Close()
	var members []cluster.Member
	for _, voter := range voters {
		members = append(members, voter.place())
	}
	n.cfg.Dir += "-restored"
	if err := disk.Create(n.cfg.Dir, members, disk.Backup{Entries: old.Entries(1), Implied: implied}); err != nil {
		c.t.Fatal(err)
	}
}

// restoreWithOutdatedN1 restores n1 for itself, and the other nodes for all three.
func (c *testNodes) restoreWithOutdatedN1() (n1, n2, n3 *testNode) {
	n1, n2, n3 = c.grow()
	for _, n := range c.nodes {
		c.stop(n)
	}
	from := n1.cfg.Dir
	c.restoreLog(from, n1, false, n1)
	c.restoreLog(from, n2, false, n1, n2, n3)
	c.restoreLog(from, n3, false, n1, n2, n3)
	return n1, n2, n3
}

func (c *testNodes) expectRefusal(n *testNode, text string) {
	c.t.Helper()
	for range 2 {
		if err := c.open(n); err == nil || !strings.Contains(err.Error(), text) {
			c.t.Fatalf("the start of %s ends with %v, want %q", n.cfg.ID, err, text)
		}
	}
}

func TestNodeRestoredAloneListensForACallFirst(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n1, n2, n3 := c.restoreWithOutdatedN1()
		c.start(n2)
		c.expectRefusal(n1, membership.SecondClusterText) // n2 has no cluster yet
		c.start(n3)
		pass(5 * callWithin)
		c.expectRefusal(n1, membership.SecondClusterText)
		c.wipe(n1)
		c.start(n1)
		c.expectReturn(n1, "n1 n2 n3")
	})
}

func TestNodeRestoredAloneStopsBeforeTheOthersServe(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n1, n2, _ := c.restoreWithOutdatedN1()
		c.start(n1)
		c.settle()
		n1.propose(t, "alone")
		c.start(n2)
		pass(callWithin)
		if err := n1.log.Propose([]byte("split")); err == nil || n1.log.Trouble() != SecondCluster {
			t.Errorf("n1 answers a write with %v, and has the trouble %q", err, n1.log.Trouble())
		}
		c.stop(n1)
		c.expectRefusal(n1, membership.SecondClusterText)
		c.stop(n2) // it has called by mistake
		c.start(n1)
		c.settle()
		n1.propose(t, "again")
	})
}

func TestNodeWithOtherMembersBeginsAloneOnlyOnRequest(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n1, n2, n3 := c.grow()
		for _, n := range c.nodes {
			c.stop(n)
		}
		from := n1.cfg.Dir
		c.restoreLog(from, n2, true, n2)
		c.expectRefusal(n2, "the settings name other members")
		c.restoreLog(from, n3, false, n3)
		c.restoreLog(from, n1, true, n1)
		c.start(n3)
		c.settle()
		n3.propose(t, "requested")
		c.stop(n3)

		c.start(n1)
		c.settle()
		c.stop(n1)
		n1.cfg.Join = []string{"n4:2888"} // the cluster is about to grow
		c.start(n1)
		c.settle()
		n1.propose(t, "later")
	})
}
