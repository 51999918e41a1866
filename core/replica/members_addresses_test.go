package replica

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

// place is the member that a node is at the host where it listens.
func (n *testNode) place() cluster.Member {
	m := memberAt(n.cfg.ID, cmp.Or(n.host, n.cfg.ID))
	m.Observer = n.cfg.Observer
	return m
}

// relocate stops all nodes and gives them these hosts, in their order. The voters get a member list with the new addresses.
// It starts no node.
func (c *testNodes) relocate(hosts string) {
	for _, n := range c.running() {
		c.kill(n)
	}
	var list []cluster.Member
	for i, host := range strings.Fields(hosts) {
		if c.nodes[i].host = host; !c.nodes[i].cfg.Observer {
			list = append(list, c.nodes[i].place())
		}
	}
	for _, n := range c.nodes {
		if n.cfg.Members, n.cfg.Join = list, nil; n.cfg.Observer {
			n.cfg.Members, n.cfg.Join = nil, []string{list[0].Addr}
		}
	}
}

// restartAll stops the nodes that run, and starts all.
func (c *testNodes) restartAll() {
	for _, n := range c.running() {
		c.kill(n)
	}
	for _, n := range c.nodes {
		c.start(n)
	}
}

// wantSettled checks that every running node can write, and lists every member where it listens.
func (c *testNodes) wantSettled() {
	c.t.Helper()
	before := c.same()
	var want []cluster.Member
	for _, n := range c.nodes {
		want = append(want, n.place())
	}
	for _, n := range c.running() {
		n.propose(c.t, "from "+n.cfg.ID)
		if got := n.log.Status().Members; !slices.Equal(got, want) {
			c.t.Errorf("%s has the members %v, want %v", n.cfg.ID, got, want)
		}
	}
	if after := c.same(); len(after) != len(before)+len(c.running()) {
		c.t.Errorf("records %q after %q, want one more of each node", after, before)
	}
}

// All members stop, and start at other addresses with a list of these. They keep their data, and the log gets the addresses.
// Then they go back to the first addresses and the first list.
func TestMembersChangeTheirAddressesAtOnce(t *testing.T) {
	t.Parallel()
	changes := []string{"a", "n2 n3 n1", "a b", "n2 n1", "a b c", "n2 n1 n3", "n2 a n1", "n2 n3 n4 n5 n1", "n2 n1 n4 n3 a"}
	if testing.Short() {
		changes = changes[:2]
	}
	for _, hosts := range changes {
		t.Run(hosts, func(t *testing.T) {
			size := len(strings.Fields(hosts))
			inBubble(t, size, nil, func(t *testing.T, c *testNodes) {
				c.wantSettled()
				for _, now := range []string{hosts, "n1 n2 n3 n4 n5"[:3*size-1]} {
					c.relocate(now)
					c.restartAll()
					c.wantSettled()
				}
				for _, n := range c.nodes {
					if _, pending, err := n.log.store.MemberList(); pending || err != nil {
						t.Errorf("%s still prefers the addresses of its list: %v, %v", n.cfg.ID, pending, err)
					}
				}
				if got := c.same(); len(got) != 3*size {
					t.Errorf("records %q, want all %d", got, 3*size)
				}
			})
		})
	}
}

// A single node without a member list starts at another address. A node that joins at the old one finds it.
func TestSingleNodeTakesItsNewAddress(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		c.relocate("a")
		c.nodes[0].cfg.Members = nil
		c.restartAll()
		c.wantSettled()
		n2 := c.add("n2")
		n2.host, n2.cfg.Join = "n1", []string{simnet.Addr("a")}
		c.start(n2)
		c.wantSettled()
	})
}

// A cluster has grown from one node, and has an observer. All addresses change; the observer swaps with a voter, and starts
// before the voters or after them.
func TestGrownClusterWithObserverChangesItsAddresses(t *testing.T) {
	t.Parallel()
	for _, order := range [][]int{{3, 0, 1, 2}, {0, 1, 3, 2}} {
		inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
			c.start(c.joining("n2", c.nodes[0]))
			c.start(c.joining("n3", c.nodes[0]))
			c.joinObserver("n4", c.nodes[0])
			c.relocate("a b n4 n3")
			for _, i := range order {
				c.start(c.nodes[i])
				c.settle()
			}
			c.wantSettled()
		})
	}
}

// Three members rotate their addresses, and n3 starts late. The two others serve meanwhile, also after a restart, although
// the log still has the new address of n2 for n3.
func TestMajorityMovesWithoutTheRest(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		c.relocate("n2 n3 n1")
		for start := range 2 {
			for _, n := range c.running() {
				c.kill(n)
			}
			c.start(c.nodes[0])
			c.start(c.nodes[1])
			c.settle()
			c.nodes[0].propose(t, "x")
			if got := c.same(); len(got) != start+1 {
				t.Errorf("records %q after start %d", got, start)
			}
		}
		if got, want := fmt.Sprint(c.nodes[0].log.Status().Members), "[n1=n2:2888 n2=n3:02888 n3=n3:2888]"; got != want {
			t.Errorf("members %s, want %s", got, want)
		}
		c.start(c.nodes[2])
		c.wantSettled()
	})
}

// A list that has not changed does not undo a later move, whether it is the first list or a later one. That holds also while
// the member is down, and a copy of it runs with the old configuration at the old address.
func TestOldMemberListUndoesNoMove(t *testing.T) {
	t.Parallel()
	for _, hosts := range []string{"n1 n2 n3", "a b c"} {
		inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
			c.relocate(hosts)
			c.restartAll()
			c.wantSettled()
			n3 := c.nodes[2]
			c.killBeforeMove(n3)
			forgotten := &testNode{cfg: n3.cfg, host: n3.host}
			forgotten.cfg.Dir = t.TempDir()
			copyFolder(t, forgotten.cfg.Dir, n3.cfg.Dir)
			n3.host, n3.cfg.Members, n3.cfg.Join = "moved", nil, []string{c.nodes[0].place().Addr}
			c.start(n3)
			c.wantSettled()
			c.restartAll()
			c.wantSettled()

			c.kill(n3)
			c.start(forgotten)
			defer c.kill(forgotten)
			c.wantSettled()
			if leader := forgotten.log.Status().Leader; leader != "" {
				t.Errorf("the copy of n3 follows %s", leader)
			}
		})
	}
}

// Two members have swapped their addresses. Then all get the first list again by mistake, and stay where they are. The log
// keeps the right addresses, the cluster serves, and the two say what is wrong.
func TestListWithWrongAddressesChangesNothing(t *testing.T) {
	t.Parallel()
	var logged logOutput
	inBubble(t, 3, logged.to, func(t *testing.T, c *testNodes) {
		first := c.nodes[0].cfg.Members
		c.relocate("n2 n1 n3")
		c.restartAll()
		c.wantSettled()
		for _, n := range c.nodes {
			n.cfg.Members = first
		}
		c.restartAll()
		c.wantSettled()
		if want := "the leader does not reach n1 at n1:2888: the address n1:2888 leads to n2, and not to n1"; logged.count(want) == 0 {
			t.Errorf("the log lacks %q", want)
		}
	})
}

// A copy of n3 starts at another address with a list that says so. The leader refuses the move while n3 runs.
func TestCopyOfARunningMemberIsNotMoved(t *testing.T) {
	t.Parallel()
	var logged logOutput
	inBubble(t, 3, logged.to, func(t *testing.T, c *testNodes) {
		n3 := c.nodes[2]
		c.kill(n3)
		twin := &testNode{cfg: n3.cfg, host: "twin"}
		twin.cfg.Dir, twin.cfg.Members = t.TempDir(), []cluster.Member{memberAt("n1", "n1"), memberAt("n2", "n2"), twin.place()}
		copyFolder(t, twin.cfg.Dir, n3.cfg.Dir)
		c.start(n3)
		c.start(twin)
		defer c.kill(twin)
		c.wantSettled()
		if logged.count("n3 runs at n3:2888: stop it there first") == 0 {
			t.Error("the copy does not log why it is not moved")
		}
	})
}

// Two candidates ask for a vote in one term from the same address, as after a swap. Only the first gets it. The requests are
// those of an earlier release, which have no id.
func TestCandidatesWithOneAddressGetOneVote(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		voter, term := leader.place().Server(), leader.log.Status().Term+1
		for i, candidate := range followers {
			req := &raft.RequestVoteRequest{
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, Addr: []byte("swapped:2888")}, Term: term,
				LastLogIndex: 1000, LastLogTerm: term, LeadershipTransfer: true, // so that the current leader does not matter
			}
			var resp raft.RequestVoteResponse
			if err := candidate.log.transport.NetworkTransport.RequestVote(voter.ID, named(voter), req, &resp); err != nil || resp.Granted != (i == 0) {
				t.Errorf("candidate %d: granted %v, %v", i+1, resp.Granted, err)
			}
		}
	})
}

// named returns the address with which raft's own transport opens a named connection to a member.
func named(s raft.Server) raft.ServerAddress { return s.Address + " " + raft.ServerAddress(s.ID) }

func copyFolder(t *testing.T, to, from string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}

// The address of a dead member leads to a follower, or to the leader. Then two more members die. The two of five that are
// left commit nothing. Until then the leader stays, and names the cause.
func TestMemberAtTwoAddressesCountsOnce(t *testing.T) {
	t.Parallel()
	for _, reached := range []string{"follower", "leader"} {
		t.Run(reached, func(t *testing.T) {
			inBubble(t, 5, nil, func(t *testing.T, c *testNodes) {
				leader, followers := c.leader()
				dead, alive := followers[0], map[string]*testNode{"follower": followers[1], "leader": leader}[reached]
				term := leader.log.Status().Term
				c.kill(dead)
				c.net.Redirect(dead.cfg.ID, alive.cfg.ID)
				c.settle()
				if now := leader.log.Status().Term; now != term {
					t.Fatalf("the term went from %d to %d", term, now)
				}
				states := leader.log.Survey(t.Context(), time.Second)
				state := states[slices.IndexFunc(states, func(s membership.State) bool { return s.ID == dead.cfg.ID })]
				if want := "the address " + state.Addr + " leads to " + alive.cfg.ID + ", and not to " + state.ID; state.Err == nil || state.Err.Error() != want {
					t.Errorf("the survey says %v, want %q", state.Err, want)
				}
				c.kill(followers[2])
				c.kill(followers[3])
				leader.propose(t, "two of five")
				if got := c.same(); len(got) > 0 {
					t.Errorf("records %q, want none", got)
				}
			})
		})
	}
}

// Two of five members are left, and the addresses of the dead ones lead to them. Neither wins an election.
func TestVoterAtTwoAddressesVotesOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		term := leader.log.Status().Term
		for i, dead := range []*testNode{leader, followers[0], followers[1]} {
			c.kill(dead)
			c.net.Redirect(dead.cfg.ID, followers[2+i%2].cfg.ID)
		}
		c.settle()
		for _, n := range c.running() {
			if s := n.log.Status(); s.Leader != "" || s.Term != term {
				t.Errorf("%s has the leader %q in term %d, want none in term %d", s.ID, s.Leader, s.Term, term)
			}
		}
	})
}
