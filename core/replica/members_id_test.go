package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

// uninstall kills all nodes and gives them empty folders. It returns the folders that they had.
func (c *testNodes) uninstall() (dirs []string) {
	for _, n := range c.nodes {
		dirs = append(dirs, n.cfg.Dir)
		c.kill(n)
		c.wipe(n)
	}
	return dirs
}

// startAll starts the nodes that do not run, and waits until they have settled.
func (c *testNodes) startAll() {
	for _, n := range c.nodes {
		if n.log == nil {
			c.start(n)
		}
	}
	c.settle()
}

// id returns the id of the cluster, which all running nodes must have.
func (c *testNodes) id() cluster.ID {
	c.t.Helper()
	id := c.running()[0].log.members.Cluster()
	for _, n := range c.running() {
		if got := n.log.members.Cluster(); got != id {
			c.t.Fatalf("%s belongs to cluster %v, and another node to %v", n.cfg.ID, got, id)
		}
	}
	return id
}

// Two installations have the same member list. A member of the first runs at its address among those of the second, and gets
// nothing from them.
func TestInstallationsOfOneListStayApart(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		c.nodes[0].propose(t, "first")
		c.settle()
		first, dirs := c.id(), c.uninstall()
		c.startAll()
		if second := c.id(); second == first {
			t.Errorf("both installations have the id %v", first)
		}
		stranger := c.nodes[2]
		c.kill(stranger)
		stranger.cfg.Dir = dirs[2]
		c.startAll()
		c.nodes[0].propose(t, "second")
		c.settle()
		if why := stranger.log.Status().NoLeader; !strings.Contains(fmt.Sprint(why), "another cluster") || slices.Contains(stranger.state(), "second") {
			t.Errorf("the stranger has the records %q, and no leader because of %v", stranger.state(), why)
		}
	})
}

// A member without data reaches one member of its own installation and one of another. It joins neither, and returns to its
// own when the address is right again.
func TestMemberWithoutDataBetweenTwoInstallations(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		others := c.uninstall()
		c.startAll()
		n1, n3, id := c.nodes[0], c.nodes[2], c.id()
		own := n1.cfg.Dir
		c.kill(n1)
		c.kill(n3)
		c.wipe(n3)
		n1.cfg.Dir = others[0]
		c.startAll()
		if why := n3.log.Status().NoLeader; !strings.Contains(fmt.Sprint(why), "an address leads to another installation") {
			t.Errorf("n3 has no leader because of %v", why)
		}
		c.kill(n1)
		n1.cfg.Dir = own
		c.startAll()
		n3.propose(t, "back")
		if got := c.same(); c.id() != id || !slices.Equal(got, []string{"back"}) {
			t.Errorf("cluster %v with the records %q, want %v", c.id(), got, id)
		}
	})
}

// The members of a new cluster start in any order, crash, and lose their folders or their links before the first election.
// They end in one cluster, with a random id and the level of its founders.
func TestFoundingSurvivesCrashes(t *testing.T) {
	t.Parallel()
	for seed := range uint64(12) {
		inBubble(t, 2+int(seed%3), func(c *Config) { c.Level = 7 }, func(t *testing.T, c *testNodes) {
			random := rand.New(rand.NewPCG(seed, 0))
			c.uninstall()
			for range 30 { // at most 450 ms, which is less than an election timeout
				n, other := c.nodes[random.IntN(len(c.nodes))], c.nodes[random.IntN(len(c.nodes))]
				switch fault := random.IntN(8); {
				case n.log == nil:
					c.start(n)
				case fault == 0:
					c.kill(n)
				case fault == 1:
					c.kill(n)
					c.wipe(n)
				case fault == 2 && n != other:
					c.net.Cut(n.cfg.ID, other.cfg.ID)
				case fault == 3:
					c.net.Heal()
				}
				pass(time.Duration(random.IntN(15)) * time.Millisecond)
			}
			c.net.Heal()
			c.startAll()
			leader, _ := c.leader()
			if id := c.id(); id == cluster.NewID(leader.cfg.Members) || leader.log.FoundingLevel() != 7 {
				t.Errorf("seed %d: the cluster has the id %v and the founding level %d", seed, id, leader.log.FoundingLevel())
			}
		})
	}
}

// pretend lets a function answer all requests at the address of a node that does not run.
func (c *testNodes) pretend(n *testNode, id cluster.ID, answer func(peer.Request) peer.Reply) (stop func()) {
	handlers := peer.Handlers{Answer: func(_ context.Context, r peer.Request) peer.Reply { return answer(r) }}
	port := peer.NewPort(c.net.Listen(n.cfg.ID), nil, handlers, raftlog.New(discard))
	port.SetCluster(id)
	port.Start()
	return func() { _ = port.Close() }
}

// A member does not bootstrap before all others propose its id: one that proposes another may be about to bootstrap with it.
func TestFoundersWaitForAgreement(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		c.uninstall()
		list := cluster.NewID(c.nodes[0].cfg.Members)
		another := peer.Reply{Kind: peer.Done, Value: uint64(cluster.RandomID(list)), Text: "1 0 false"}
		defer c.pretend(c.nodes[2], list, func(peer.Request) peer.Reply { return another })()
		c.start(c.nodes[0])
		c.start(c.nodes[1])
		c.settle()
		for _, n := range c.running() {
			if s := n.log.Status(); len(s.Members) > 0 || !strings.Contains(fmt.Sprint(s.NoLeader), "have not agreed on its id") {
				t.Errorf("%s has the members %v, and no leader because of %v", n.cfg.ID, s.Members, s.NoLeader)
			}
		}
	})
}

// A cluster of an earlier release has the hash of its list as its id. It keeps the id, has no founding level, and takes
// back a member that has lost its data.
func TestClusterOfAnEarlierReleaseKeepsItsID(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.Level = 3 }, func(t *testing.T, c *testNodes) {
		c.uninstall()
		members := c.nodes[0].cfg.Members
		list := cluster.NewID(members)
		for _, n := range c.nodes {
			n.inStore(t, func(s *disk.Store) error { return errors.Join(s.SetCluster(list), bootstrapIn(s, n.cfg.ID, members)) })
		}
		c.startAll()
		c.kill(c.nodes[1])
		c.wipe(c.nodes[1])
		c.startAll()
		c.nodes[1].propose(t, "a")
		if got := c.same(); c.id() != list || !slices.Equal(got, []string{"a"}) {
			t.Errorf("id %v and records %q, want the id %v", c.id(), got, list)
		}
		for _, n := range c.nodes {
			if level := n.log.FoundingLevel(); level != 0 {
				t.Errorf("%s has the founding level %d", n.cfg.ID, level)
			}
		}
	})
}

// bootstrapIn writes the first entry of a cluster.
func bootstrapIn(s *disk.Store, id string, members []cluster.Member) error {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(id)
	_, transport := raft.NewInmemTransport(raft.ServerAddress(simnet.Addr(id)))
	return s.Bootstrap(conf, transport, cluster.Voters(members))
}

// A founder was replaced, so another one that loses its data finds only one member of its list. It returns, and starts again
// with the first list.
func TestFounderReturnsAfterTheMembersHaveChanged(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		n1, n2, n3, id := c.nodes[0], c.nodes[1], c.nodes[2], c.id()
		c.makeLeader(n1)
		c.start(c.joining("n4", n1))
		c.settle()
		c.kill(n3)
		if _, err := n1.log.members.Remove(soon(t), "n3", 0); err != nil {
			t.Fatal(err)
		}
		c.kill(n2)
		c.wipe(n2)
		c.start(n2)
		c.settle()
		c.kill(n2)
		n2.inStore(t, func(s *disk.Store) error { // release 0.3.0 would refuse the list without this note
			if list, _, err := s.MemberList(); err != nil || list != cluster.NewID(n2.cfg.Members) {
				return fmt.Errorf("the noted list is %v: %v", list, err)
			}
			return s.SetMemberList(0, false)
		})
		c.start(n2)
		c.settle()
		if got := idsOf(n2.log.Status().Members); got != "n1 n2 n4" || c.id() != id {
			t.Errorf("members %q of cluster %v, want n1 n2 n4 of %v", got, c.id(), id)
		}
	})
}
