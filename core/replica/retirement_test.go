package replica

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

// rescue starts a stopped node as a new cluster that retires the given clusters.
func (c *testNodes) rescue(n *testNode, retires ...cluster.ID) {
	c.t.Helper()
	old, err := disk.OpenFolder(n.cfg.Dir)
	if err != nil {
		c.t.Fatal(err)
	}
	defer old.Close()
	backup := disk.Backup{Entries: old.Entries(1), Configured: n.cfg.Members}
	for _, id := range retires {
		backup.Retires = backup.Retires.With(id)
	}
	n.cfg.Dir += "-rescued"
	if err := disk.Create(n.cfg.Dir, []cluster.Member{memberAt(n.cfg.ID, n.cfg.ID)}, backup); err != nil {
		c.t.Fatal(err)
	}
	c.start(n)
}

// loseSite writes a record, kills all nodes, and rescues the last node.
func (c *testNodes) loseSite() (n1, n2, n3 *testNode) {
	n1, n2, n3 = c.nodes[0], c.nodes[1], c.nodes[2]
	n3.propose(c.t, "old")
	c.settle()
	id := n3.log.port.Cluster()
	for _, n := range c.nodes {
		c.kill(n)
	}
	c.rescue(n3, id)
	c.settle()
	return n1, n2, n3
}

func wantRetired(t *testing.T, retired bool, nodes ...*testNode) {
	t.Helper()
	for _, n := range nodes {
		if trouble, serves := n.log.Trouble(), n.log.proposals.current() != nil; (trouble == Retired) != retired || serves == retired {
			t.Fatalf("%s has the trouble %q, and serves: %t; want retired: %t", n.cfg.ID, trouble, serves, retired)
		}
	}
}

func TestRetiredBeforeAnElectionAndAfterARestart(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		before := c.nodes[0].log.Status()
		n1, n2, n3 := c.loseSite()
		n2.cfg.Members, n2.cfg.Join = n2.cfg.Members[1:2], []string{simnet.Addr("n3")}
		for range 2 {
			c.start(n1)
			c.start(n2)
			c.settle()
			wantRetired(t, true, n1, n2)
			if s := n1.log.Status(); s.Term != before.Term || s.LastIndex != before.LastIndex+1 {
				t.Errorf("n1 has entry %d and term %d, want %d and %d", s.LastIndex, s.Term, before.LastIndex+1, before.Term)
			}
			for _, n := range c.running() { // the second start is without the successor
				c.kill(n)
			}
		}
		c.start(n1)
		n3.cfg.Members, n3.cfg.Join = n3.cfg.Members[2:], []string{simnet.Addr("n1")}
		c.start(n3)
		c.settle()
		wantRetired(t, false, n3)
	})
}

// The old members serve while they are cut off. Then only their follower reaches the successor.
func TestRetiredMembersTellEachOther(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		n1, n2, n3 := c.loseSite()
		for _, n := range []*testNode{n1, n2} {
			c.net.Cut(n.cfg.ID, "n3")
			c.start(n)
		}
		for range 90 {
			if pass(10 * time.Millisecond); n1.log.leadership.leads() || n2.log.leadership.leads() {
				t.Fatal("a member leads before it has waited for the answer of n3")
			}
		}
		c.settle()
		wantRetired(t, false, n1, n2)
		follower := "n1"
		if n1.log.leadership.leads() {
			follower = "n2"
		}
		c.net.Rejoin(follower, "n3")
		pass(20 * time.Second)
		wantRetired(t, true, n1, n2)
		wantRetired(t, false, n3)
	})
}

func TestRetiredByANewMemberOfTheSuccessor(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		n1, n2, n3 := c.loseSite()
		c.wipe(n1)
		n1.cfg.Members, n1.cfg.Join = n1.cfg.Members[:1], []string{simnet.Addr("n3")}
		c.start(n1)
		c.settle()
		c.stop(n3)
		c.start(n3) // with the old cluster.members
		c.settle()
		n1.propose(t, "new")
		if got := c.same(); !slices.Equal(got, []string{"old", "new"}) {
			t.Errorf("records %q", got)
		}
		c.kill(n3)
		c.start(n2)
		c.settle()
		wantRetired(t, true, n2)
	})
}

func TestNotRetiredByOthers(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testNodes, *testNode, cluster.ID){
		"a restore at the address of a member": func(c *testNodes, n *testNode, _ cluster.ID) {
			c.stop(c.nodes[0]) // a newly restored node would yield to their calls
			c.stop(c.nodes[1])
			c.rescue(n)
			c.settle()
			c.stop(n)
			for _, n := range c.nodes {
				c.start(n)
			}
		},
		"the successor of another cluster": func(c *testNodes, n *testNode, id cluster.ID) { c.rescue(n, id^1<<63) },
		"a rescue at another address": func(c *testNodes, n *testNode, id cluster.ID) {
			n.host = "rehearsal"
			c.rescue(n, id)
		},
		"a rescue with another name": func(c *testNodes, n *testNode, id cluster.ID) {
			n.host, n.cfg.ID, n.cfg.Members = "n3", "n4", nil
			c.rescue(n, id)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
				c.stop(c.nodes[2])
				start(c, c.nodes[2], c.nodes[0].log.port.Cluster())
				c.settle()
				wantRetired(t, false, c.nodes...)
			})
		})
	}
}

func TestRetiredMembersStopCallingTheSuccessor(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		n1, _, n3 := c.loseSite()
		c.start(n1)
		pass(time.Minute)
		call := func() error {
			return n1.log.transport.TimeoutNow("n3", raft.ServerAddress(simnet.Addr("n3")), new(raft.TimeoutNowRequest), new(raft.TimeoutNowResponse))
		}
		if err := call(); err == nil || n3.log.MemberWarnings() != nil {
			t.Errorf("n1 gets %v, and n3 warns: %q", err, n3.log.MemberWarnings())
		}

		n1.log.port.SetRetired(func(cluster.ID) bool { return false }) // as in a release that never retires
		err := call()
		if got := n3.log.MemberWarnings(); len(got) != 1 || !strings.Contains(got[0], "a rescue has replaced it") {
			t.Errorf("n1 gets %v, and n3 warns: %q", err, got)
		}
	})
}
