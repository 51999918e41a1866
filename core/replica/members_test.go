package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

// The tests in the files members_*_test.go show how nodes become and stay members. Stories that need only the state of the
// nodes are in testdata/scenarios. Time is virtual (testing/synctest).

// joining makes a node that does not run yet and will ask members to add it.
func (c *testNodes) joining(id string, via ...*testNode) *testNode {
	n := c.add(id)
	for _, m := range via {
		n.cfg.Join = append(n.cfg.Join, simnet.Addr(m.cfg.ID))
	}
	return n
}

// joinObserver starts a node that a member adds as an observer.
func (c *testNodes) joinObserver(id string, via *testNode) *testNode {
	c.t.Helper()
	n := c.joining(id, via)
	n.cfg.Observer = true
	c.start(n)
	c.settle()
	return n
}

// killBeforeMove kills a node that will get another address. The leader notices that the node is down before it learns the
// address: otherwise raft reads the old address for a log line while it writes the new one (hashicorp/raft, issue 681).
func (c *testNodes) killBeforeMove(n *testNode) {
	c.t.Helper()
	c.kill(n)
	c.settle()
}

// until lets time pass until something has happened.
func (c *testNodes) until(what string, ok func() bool) {
	c.t.Helper()
	for start := time.Now(); !ok(); time.Sleep(100 * time.Microsecond) {
		if time.Since(start) > 15*time.Second {
			c.t.Fatalf("not after 15s: %s", what)
		}
	}
}

// soon limits a change of the members to ten seconds of virtual time.
func soon(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func memberAt(id, host string) cluster.Member { return cluster.Member{ID: id, Addr: simnet.Addr(host)} }

// memberLists gives the member lists that the machine of a node got, each behind the index of its entry.
func (n *testNode) memberLists() []string {
	return read(n.testMachine, func() []string { return slices.Clone(n.members) })
}

// lists gives them without the indexes.
func (n *testNode) lists() (lists []string) {
	for _, l := range n.memberLists() {
		_, ids, _ := strings.Cut(l, ": ")
		lists = append(lists, ids)
	}
	return lists
}

// withObserver lists the members n1, n2 and n3 while one of them has no vote.
func withObserver(n *testNode) string { return strings.Replace("n1 n2 n3", n.cfg.ID, n.cfg.ID+"*", 1) }

// A node joins as a voter, and another as an observer. The observer is restarted and is still an observer, copies what it
// has missed, and learns of a new record at once: raft would tell it after three seconds.
func TestObserverIsRestarted(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(c *Config) { c.CommitTimeout = 3 * time.Second }, func(t *testing.T, c *testNodes) {
		n1 := c.nodes[0]
		n2 := c.joining("n2", n1)
		c.start(n2)
		c.settle()
		n3 := c.joinObserver("n3", n2)
		c.kill(n3)
		n2.propose(t, "while n3 is down")
		c.settle()
		c.start(n3)
		c.settle()
		n1.propose(t, "new")
		time.Sleep(100 * time.Millisecond)
		for _, n := range c.nodes {
			if got := n.state(); !slices.Equal(got, []string{"while n3 is down", "new"}) {
				t.Errorf("%s has the records %q", n.cfg.ID, got)
			}
			s := n.log.Status()
			if got, want := idsOf(s.Members), "n1 n2 n3*"; got != want {
				t.Errorf("%s has the members %q, want %q", n.cfg.ID, got, want)
			}
			if want := n1.log.Status().Cluster; s.Cluster != want {
				t.Errorf("%s belongs to cluster %s, n1 to %s", n.cfg.ID, s.Cluster, want)
			}
		}
	})
}

// The members change while records are written. The machine of every node gets each member list at the same place among the
// entries, and again after a restart.
func TestMachineGetsMemberListsInTheirPlace(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n1 := c.nodes[0]
		n2 := c.joinObserver("n2", n1)
		for i := range 500 {
			n1.propose(t, fmt.Sprint(i))
			var err error
			switch i {
			case 100:
				_, err = n2.log.AddObserver(soon(t), memberAt("n0", "n0"), 0)
			case 300:
				_, err = n1.log.Remove(soon(t), "n0", 0)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		c.same()
		want := n1.memberLists()
		if got := n1.lists(); !slices.Equal(got, []string{"n1", "n1 n2*", "n0* n1 n2*", "n1 n2*"}) {
			t.Errorf("the machine of n1 got the member lists %q", got)
		}
		c.kill(n2)
		c.start(n2)
		c.same()
		if got := n2.memberLists(); !slices.Equal(got, want) {
			t.Errorf("the machine of n2 got the member lists %q, want %q as on n1", got, want)
		}
	})
}

// A follower is removed, and then the leader. The machines of both learn of the removal from the log, although no leader
// sends them entries any more.
func TestRemovedNodeAppliesItsRemoval(t *testing.T) {
	t.Parallel()
	inBubble(t, 4, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		for _, n := range []*testNode{followers[0], leader} {
			if _, err := followers[1].log.Remove(soon(t), n.cfg.ID, 0); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			lists := n.lists()
			if last := lists[len(lists)-1]; strings.Contains(last, n.cfg.ID) {
				t.Errorf("%s was removed, and its machine still has the members %q", n.cfg.ID, last)
			}
		}
	})
}

// A change names the member list on which it rests. When another change came first, it is refused on every node. The index
// of the new list allows the next change.
func TestChangeRestsOnTheNewestMemberList(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		_, followers := c.leader()
		n := followers[0].log
		first := n.Status().MembersIndex
		second, err := n.AddObserver(soon(t), memberAt("n4", "n4"), first)
		if err != nil || second <= first {
			t.Fatalf("member list %d after %d, %v", second, first, err)
		}
		for _, n := range c.nodes {
			_, add := n.log.AddObserver(soon(t), memberAt("n5", "n5"), first)
			_, promote := n.log.Promote(soon(t), "n4", first)
			_, remove := n.log.Remove(soon(t), "n4", first)
			for change, err := range map[string]error{"add": add, "promote": promote, "remove": remove} {
				if !errors.Is(err, membership.ErrChanged) || errors.Is(err, membership.ErrRefused) {
					t.Errorf("%s via %s: %v, want ErrChanged", change, n.cfg.ID, err)
				}
			}
		}
		third, err := followers[1].log.Remove(soon(t), "n4", second)
		if err != nil || third <= second {
			t.Errorf("member list %d after %d, %v", third, second, err)
		}
		c.settle()
		for _, n := range c.nodes {
			if got := n.log.Status(); got.MembersIndex != third || idsOf(got.Members) != "n1 n2 n3" {
				t.Errorf("%s has member list %d: %s, want %d: n1 n2 n3", n.cfg.ID, got.MembersIndex, idsOf(got.Members), third)
			}
		}
	})
}

// A node that starts with a snapshot, its own or that of the leader, knows the index of the member list in it.
func TestSnapshotHasTheIndexOfTheMemberList(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, keepNoLog, func(t *testing.T, c *testNodes) {
		n1 := c.nodes[0]
		want, err := n1.log.AddObserver(soon(t), memberAt("n2", "n2"), 0)
		if err != nil {
			t.Fatal(err)
		}
		n1.cfg.Members = nil // it began alone, and is not alone any more
		stoppedNode(t, c)
		c.start(n1)
		n2 := c.joinObserver("n2", n1)
		for _, n := range c.nodes {
			if got := n.log.Status().MembersIndex; got != want {
				t.Errorf("%s has member list %d, want %d", n.cfg.ID, got, want)
			}
		}
		if n2.restored != 1 {
			t.Errorf("n2 has restored %d snapshots, want that of n1", n2.restored)
		}
	})
}

// Leadership moves, and a follower that does not know it yet is asked for a change. The old leader names the new one to it.
func TestChangeFindsTheNewLeader(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		for attempt := 0; ; attempt++ {
			leader, followers := c.leader()
			next, asked := followers[0], followers[1]
			c.net.Delay(next.cfg.ID, asked.cfg.ID, 400*time.Millisecond)
			transfer := leader.log.raft.LeadershipTransferToServer(raft.ServerID(next.cfg.ID), raft.ServerAddress(simnet.Addr(next.cfg.ID)))
			if err := transfer.Error(); err != nil {
				t.Fatal(err)
			}
			c.until("the old leader follows the new one", func() bool {
				return leader.log.raft.currentLeader().id == next.cfg.ID && next.log.leadership.proposer.Load() != nil
			})
			if asked.log.raft.currentLeader().id != leader.cfg.ID && attempt < 20 {
				c.net.Heal()
				c.settle()
				continue // the follower has heard of the election too early
			}
			if _, err := asked.log.AddObserver(soon(t), memberAt("n4", "n4"), 0); err != nil {
				t.Error(err)
			}
			return
		}
	})
}

// A leader that has just lost its majority still believes that it leads. It must not say that a change is done when the
// member list in its log needs none: another leader may have changed it.
func TestNothingIsDoneWithoutAMajority(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		for _, n := range followers {
			c.kill(n)
		}
		done := make(chan error, 2)
		go func() {
			_, err := leader.log.Promote(soon(t), followers[0].cfg.ID, 0)
			done <- err
		}()
		go func() {
			_, err := leader.log.Remove(soon(t), "n4", 0)
			done <- err
		}()
		for range 2 {
			if err := <-done; !errors.Is(err, ErrNoLeader) {
				t.Errorf("%v, want ErrNoLeader", err)
			}
		}
	})
}

// Changes that make no sense are refused with a reason, and change nothing.
func TestRefusedChanges(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n := c.nodes[0]
		for want, m := range map[string]cluster.Member{
			"member n2=: id and address must have 1 to 255 bytes": {ID: "n2"},
			"member =n2:2888: id and address":                     {Addr: "n2:2888"},
			"id and address must have 1 to 255 bytes":             {ID: strings.Repeat("n", 256), Addr: "n2:2888"},
		} {
			if _, err := n.log.AddObserver(soon(t), m, 0); !errors.Is(err, membership.ErrRefused) || !strings.Contains(err.Error(), want) {
				t.Errorf("add %.20v: %v, want %q", m, err, want)
			}
		}
		if got := n.lists(); !slices.Equal(got, []string{"n1"}) {
			t.Errorf("the machine got the member lists %q", got)
		}
	})
}

// The leader sends entries to the voters while it still writes them. It does so too for a voter that has joined, and for one
// that comes back at another address.
func TestNewVoterGetsEntriesEarly(t *testing.T) {
	t.Parallel()
	var early atomic.Int64 // entries that n3 got
	count := func(to raft.ServerID, send peer.Append) peer.Append {
		return func(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
			err := send(req, resp)
			if err == nil && to == "n3" {
				early.Add(int64(len(req.Entries)))
			}
			return err
		}
	}
	inBubble(t, 2, func(c *Config) { c.wrapAppend = count }, func(t *testing.T, c *testNodes) {
		leader, _ := c.leader()
		n3 := c.joining("n3", leader)
		for _, host := range []string{"n3", "moved"} {
			n3.host = host
			c.start(n3)
			c.settle()
			early.Store(0)
			for range 10 {
				leader.propose(t, "record")
				time.Sleep(100 * time.Millisecond)
			}
			if got := early.Load(); got < 9 { // the first may come from raft
				t.Errorf("at %s n3 got %d of 10 records early", host, got)
			}
			c.killBeforeMove(n3)
		}
	})
}
