package replica

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/core/replica/simnet"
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
