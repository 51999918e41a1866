package replica

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/coretest/probe"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/core/state/feature"
)

// inStore changes what a stopped node has on disk.
func (n *testNode) inStore(t testing.TB, change func(*disk.Store) error) {
	t.Helper()
	s, err := disk.Open(disk.Config{Dir: n.cfg.Dir, SegmentSize: n.cfg.SegmentSize, SnapshotRetain: 1, Logger: raftlog.New(discard)})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(change(s), s.Close()); err != nil {
		t.Fatal(err)
	}
}

// Nodes were killed while they bootstrapped a cluster: they have the first term and no log. They bootstrap it when they
// start again.
func TestKilledWhileBootstrapping(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		inBubble(t, size, nil, func(t *testing.T, c *testNodes) {
			for _, n := range c.nodes {
				c.kill(n)
				c.wipe(n)
				n.inStore(t, func(s *disk.Store) error { return s.SetUint64([]byte("CurrentTerm"), 1) })
			}
			for _, n := range c.nodes {
				c.start(n)
			}
			c.settle()
			leader, _ := c.leader()
			leader.propose(t, "new")
			if got := c.same(); !slices.Equal(got, []string{"new"}) {
				t.Errorf("records %q", got)
			}
		})
	}
}

// n1 reaches all members of a new cluster and bootstraps it, long before n2 and n3 reach each other. It has no data that
// they could have lost, so they bootstrap the cluster too.
func TestMembersBootstrapOneAfterTheOther(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		for _, n := range c.nodes {
			c.kill(n)
			c.wipe(n)
		}
		c.net.Cut("n2", "n3")
		for _, n := range c.nodes {
			c.start(n)
		}
		c.settle()
		if got := idsOf(c.nodes[0].log.Status().Members); got != "n1 n2 n3" {
			t.Fatalf("n1 has the members %q, want those of the new cluster", got)
		}
		if got := idsOf(c.nodes[1].log.Status().Members); got != "" {
			t.Fatalf("n2 has the members %q before it has reached n3", got)
		}
		c.net.Heal()
		c.settle()
		for _, n := range c.nodes {
			if got := n.lists(); !slices.Equal(got, []string{"n1 n2 n3"}) {
				t.Errorf("the machine of %s got the member lists %q, want only that of the new cluster", n.cfg.ID, got)
			}
		}
		c.leader()
	})
}

// A follower lost its data. The leader takes it back as an observer, it copies the log, and gets its vote back.
func TestVoterWithoutDataIsTakenBack(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		_, followers := c.leader()
		n := followers[0]
		c.kill(n)
		c.wipe(n)
		followers[1].propose(t, "a")
		c.start(n)
		if got := c.same(); !slices.Equal(got, []string{"a"}) {
			t.Errorf("records %q", got)
		}
		if got, want := n.lists(), []string{"n1 n2 n3", withObserver(n), "n1 n2 n3"}; !slices.Equal(got, want) {
			t.Errorf("the machine of %s got the member lists %q, want %q", n.cfg.ID, got, want)
		}
	})
}

// A node that was taken back without data is killed when it has begun to copy the log, and before it has its vote. It gets
// the vote when it starts again, and asks for none at the next start.
func TestPendingVoteIsGivenAfterARestart(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		n := followers[0]
		c.kill(n)
		c.wipe(n)
		c.start(n)
		c.until("the node copies the log", func() bool { return n.log.raft.LastIndex() > 0 })
		if got, want := idsOf(leader.log.Status().Members), withObserver(n); got != want {
			t.Fatalf("members %q, want %q when the node is killed", got, want)
		}
		c.kill(n)
		c.start(n)
		c.settle()
		if got, want := idsOf(leader.log.Status().Members), "n1 n2 n3"; got != want {
			t.Errorf("members %q, want %q", got, want)
		}
		if pending, err := n.log.store.VotePending(); pending || err != nil {
			t.Errorf("the vote is still pending: %v, %v", pending, err)
		}
	})
}

// However a node became a voter, it notices later that its log was deleted, and does not start like a new node.
func TestVoterNoticesThatItsLogWasDeleted(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		joined := c.joining("n4", leader)
		c.start(joined)
		c.kill(followers[0])
		c.wipe(followers[0])
		c.start(followers[0])
		c.settle()
		for how, n := range map[string]*testNode{"bootstrapped": followers[1], "joined": joined, "returned without data": followers[0]} {
			c.kill(n)
			if err := os.RemoveAll(filepath.Join(n.cfg.Dir, "wal")); err != nil {
				t.Fatal(err)
			}
			if err := c.open(n); !errors.Is(err, disk.ErrDamaged) {
				t.Errorf("the node %s, its log was deleted, and it starts with %v, want ErrDamaged", how, err)
			}
		}
	})
}

// n1 has bootstrapped a cluster, and then voted in an election that had no winner. Its log has only the first member list. A
// node without data asks it, and may have voted in the same election before it lost its data. So n1 must reply that it has
// data.
func TestVoteCountsAsData(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, nil, func(t *testing.T, c *testNodes) {
		n1, n2 := c.nodes[0], c.nodes[1]
		hasData := func() uint64 {
			t.Helper()
			reply := n1.log.members.Answer(soon(t), peer.Request{Kind: peer.RequestHasData, Member: cluster.Member{ID: "n1"}})
			if reply.Kind != peer.Done {
				t.Errorf("reply %+v", reply)
			}
			return reply.Value
		}
		for _, n := range c.nodes {
			c.kill(n)
			c.wipe(n)
		}
		for _, n := range c.nodes {
			c.start(n)
		}
		c.until("n1 bootstraps", func() bool { return n1.log.raft.LastIndex() > 0 })
		if got := hasData(); got != 0 {
			t.Errorf("n1 has just bootstrapped and replies %d, want 0", got)
		}
		c.kill(n1)
		c.kill(n2)
		n1.inStore(t, func(s *disk.Store) error { return s.SetUint64([]byte("CurrentTerm"), 2) })
		c.start(n1)
		if got := hasData(); got != 1 {
			t.Errorf("n1 has voted and replies %d, want 1", got)
		}
	})
}

// A request reaches another node than it is meant for, because an address is wrong. The node does not answer for the other
// one.
func TestNodeDoesNotAnswerForAnother(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		for _, kind := range []peer.RequestKind{peer.RequestProgress, peer.RequestHasData} {
			reply := c.nodes[0].log.members.Answer(soon(t), peer.Request{Kind: kind, Member: cluster.Member{ID: "n2"}})
			if reply.Kind != peer.Refused || reply.Text != "this node is n1, and not n2" {
				t.Errorf("request %d for n2: n1 replies %+v", kind, reply)
			}
		}
	})
}

// A cluster was stopped. The node that had joined it starts first, while the member that it joined is down, and finds its
// cluster in its log.
func TestNodeThatJoinedStartsFirst(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n1 := c.nodes[0]
		n2 := c.joining("n2", n1)
		c.start(n2)
		c.settle()
		c.stop(n1)
		c.stop(n2)
		c.start(n2)
		n1.cfg.Members = nil // it began alone, and is not alone any more
		c.start(n1)
		c.settle()
		n2.propose(t, "together")
		if got := c.same(); !slices.Equal(got, []string{"together"}) {
			t.Errorf("records %q", got)
		}
	})
}

// Both followers were killed, and one lost its data. It asks the leader to take it back before the leader has noticed that
// it has no majority. The leader refuses: it would use the new member list at once, and could not commit it.
func TestNodeIsNotTakenBackWithoutAMajority(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		n := followers[0]
		c.kill(n)
		c.kill(followers[1])
		c.wipe(n)
		request := peer.Request{Kind: peer.RequestRejoin, Cluster: leader.log.members.Cluster(), Member: memberAt(n.cfg.ID, n.cfg.ID)}
		c.start(n)
		if reply := leader.log.members.Answer(soon(t), request); reply.Kind != peer.Refused || !strings.HasPrefix(reply.Text, "no majority") {
			t.Errorf("reply %+v, want a refusal because of the majority", reply)
		}
		c.settle()
		if got := idsOf(leader.log.Status().Members); got != "n1 n2 n3" {
			t.Errorf("the leader has the members %q in its log, want no change", got)
		}
	})
}

// A member that lost its data may have voted in the current term, for another candidate. A candidate of this term asks for
// its vote and does not get it, also after a restart. One of the next term gets it.
func TestNoVoteInForgottenTerms(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		n, candidate := followers[0], followers[1]
		c.kill(n)
		c.wipe(n)
		c.start(n)
		c.settle()
		term := leader.log.raft.CurrentTerm()
		asks := func(term uint64) bool {
			addr := raft.ServerAddress(simnet.Addr(candidate.cfg.ID))
			req := &raft.RequestVoteRequest{
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte(addr)}, Term: term,
				LastLogIndex: 1000, LastLogTerm: term, LeadershipTransfer: true, // so that the current leader does not matter
			}
			for {
				resp := new(raft.RequestVoteResponse)
				err := candidate.log.transport.RequestVote(raft.ServerID(n.cfg.ID), raft.ServerAddress(simnet.Addr(n.cfg.ID)), req, resp)
				if err == nil {
					return resp.Granted
				} // a connection from before the restart
			}
		}
		for start := range 2 {
			if asks(term) {
				t.Errorf("start %d: %s votes in term %d, in which it may have voted before", start, n.cfg.ID, term)
			}
			c.kill(n)
			c.start(n)
			c.settle()
		}
		if !asks(term + 1) {
			t.Errorf("%s does not vote in term %d", n.cfg.ID, term+1)
		}
	})
}

// A node asks the leader to take it back without data. The leader refuses when a member of this name still runs with its
// log, also when that is the leader, when the address is another, and when the node is no member.
func TestRejoinIsRefused(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		id := followers[0].cfg.ID
		for want, m := range map[string][2]string{
			id + " runs at " + simnet.Addr(id) + " and has a log":         {id, id},
			leader.cfg.ID + " runs at " + simnet.Addr(leader.cfg.ID):      {leader.cfg.ID, leader.cfg.ID},
			"remove it, and start it with cluster.join":                   {id, "new"},
			"n4 is not a member any more: to add it again, start it with": {"n4", "n4"},
		} {
			request := peer.Request{Kind: peer.RequestRejoin, Cluster: leader.log.members.Cluster(), Member: memberAt(m[0], m[1])}
			if reply := leader.log.members.Answer(soon(t), request); reply.Kind != peer.Refused || !strings.Contains(reply.Text, want) {
				t.Errorf("%s at %s: %+v, want a refusal with %q", m[0], m[1], reply, want)
			}
		}
		if got := leader.lists(); !slices.Equal(got, []string{"n1 n2 n3"}) {
			t.Errorf("the machine got the member lists %q", got)
		}
	})
}

// n3 has missed its own removal and that of n2, and counts n2 as a voter. An empty server gets the name n2, and is admitted
// by a leader that cannot send it the log. If it voted for n3, the two would overwrite what n1 has committed alone.
func TestAnEmptyServerElectsNoMemberThatMissedItsRemoval(t *testing.T) {
	t.Parallel()
	for name, way := range map[string]struct{ added, joins bool }{
		"it joins":                      {joins: true},
		"it is added, and joins":        {added: true, joins: true},
		"it is added, and has the list": {added: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
				n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
				c.makeLeader(n1)
				n1.propose(t, "committed by all")
				c.settle()
				c.kill(n3)
				for _, n := range []*testNode{n3, n2} {
					if _, err := n1.log.members.Remove(soon(t), n.cfg.ID, 0); err != nil {
						t.Fatal(err)
					}
					c.settle()
				}
				c.kill(n2)
				n1.propose(t, "committed by n1 alone")
				c.wipe(n2)
				c.net.CutDialed("n1", "n2")
				c.net.Cut("n1", "n3")
				if way.added {
					if _, err := n1.log.members.AddObserver(soon(t), memberAt("n2", "n2"), 0); err != nil {
						t.Fatal(err)
					}
				}
				if way.joins {
					n2.cfg.Members, n2.cfg.Join = nil, []string{simnet.Addr("n1")}
				}
				c.start(n3)
				c.start(n2)
				for range 60 {
					if pass(500 * time.Millisecond); n3.log.Status().Role == "leader" {
						t.Fatalf("n3 leads a second cluster:\n%s", c.describe())
					}
				}

				// With the log, n2 votes and leads like any member.
				c.kill(n3)
				c.net.Heal()
				c.settle()
				c.settle()
				c.makeLeader(n2)
				n2.propose(t, "committed by both")
				if got := c.same(); !slices.Equal(got, []string{"committed by all", "committed by n1 alone", "committed by both"}) {
					t.Errorf("the records are %q", got)
				}
			})
		})
	}
}

// A server is admitted, but gets no entry. Started without cluster.join, it begins a new cluster and leads it.
func TestAnAdmittedServerWithoutALogCanRunAlone(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		c.net.CutDialed("n1", "n2")
		n2 := c.joinObserver("n2", c.nodes[0])
		c.kill(n2)
		n2.cfg.Join, n2.cfg.Observer = nil, false
		c.start(n2)
		c.settle()
		n2.propose(t, "alone")
	})
}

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
		inBubble(t, 2+int(seed%3), func(c *Config) { c.Level = feature.Floor }, func(t *testing.T, c *testNodes) {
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
			if id := c.id(); id == cluster.NewID(leader.cfg.Members) || leader.log.FoundingLevel() != feature.Floor {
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
	inBubble(t, 3, func(c *Config) { c.Level = feature.Floor }, func(t *testing.T, c *testNodes) {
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
		n2.inStore(t, func(s *disk.Store) error {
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

// fatalDisk kills its node right after a number of writes to the meta store. It begins to count at the ticket.
type fatalDisk struct {
	types.VFS
	node   *testNode
	last   int32
	writes atomic.Int32
}

func (d *fatalDisk) Probe() probe.Probe { return fatalProbe{d} }

type fatalProbe struct{ disk *fatalDisk }

func (p fatalProbe) WrapMeta(m types.MetaStore) types.MetaStore              { return fatalMeta{m, p.disk} }
func (fatalProbe) Append(e []*raft.Log, write func([]*raft.Log) error) error { return write(e) }
func (fatalProbe) Delete(a, b uint64, write func(a, b uint64) error) error   { return write(a, b) }
func (fatalProbe) Opened(raft.LogStore)                                      {}
func (fatalProbe) Applied(*raft.Log)                                         {}
func (fatalProbe) Restored()                                                 {}
func (fatalProbe) Captured() func(string)                                    { return func(string) {} }

type fatalMeta struct {
	types.MetaStore
	disk *fatalDisk
}

func (m fatalMeta) SetStable(key, value []byte) error {
	d := m.disk
	if d.writes.Load() > 0 || string(key) == "GroveCharter" {
		count := d.writes.Add(1)
		if count > d.last {
			return errors.New("the node is dead")
		}
		if count == d.last {
			d.node.listener.Kill()
		}
	}
	return m.MetaStore.SetStable(key, value)
}

// startAndKill starts restored nodes, and kills each victim after a number of writes. It reports whether all victims have
// made that many.
func (r restores) startAndKill(nodes []*testNode, writes int32, victims ...*testNode) (reached bool) {
	for _, n := range victims {
		n.cfg.Disk = &fatalDisk{VFS: fs.New(), node: n, last: writes}
	}
	for _, n := range nodes {
		r.start(n)
	}
	pass(20 * time.Second)
	reached = true
	for _, n := range victims {
		if d := n.cfg.Disk.(*fatalDisk); d.writes.Swap(writes) < writes {
			reached = false
			n.listener.Kill()
		}
		_ = n.log.close(false) // its disk refuses every write
		n.log, n.cfg.Disk = nil, nil
	}
	return reached
}

// charterWrite is the write that stores a charter. It follows those of the ticket and of raft's term.
const charterWrite = 3

// n1 dies before anyone has read its charter, and the others begin another cluster.
func TestKilledFounderJoinsTheOthers(t *testing.T) {
	withBackup(t, 3, func(t *testing.T, r restores) {
		r.restoreOn(r.nodes...)
		r.startAndKill(r.nodes, charterWrite, r.nodes[0])
		r.nodes[1].propose(t, "without n1")
		r.run(r.nodes[0])
		r.expectVoters("saved", "without n1")
	})
}
