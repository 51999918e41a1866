package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

// The tests in the files members*_test.go show how nodes become and stay members. Stories that need only the state of the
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

// An observer gets its vote when it lacks at most 64 entries of the leader's log. The test plays the observer.
func TestObserverIsPromotedWhenItHasNearlyAllOfTheLog(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, nil, func(t *testing.T, c *testNodes) {
		leader, _ := c.leader()
		for range 100 {
			leader.propose(t, "record")
			time.Sleep(10 * time.Millisecond) // each gets an entry
		}
		var reply atomic.Pointer[peer.Reply]
		reply.Store(&peer.Reply{Kind: peer.Refused, Text: "it is starting"}) // the leader may ask before the first promotion
		answer := func(context.Context, peer.Request) peer.Reply { return *reply.Load() }
		port := peer.NewPort(c.net.Listen("n3"), nil, peer.Handlers{Answer: answer}, raftlog.New(discard))
		port.SetCluster(leader.log.members.Cluster())
		port.Start()
		defer port.Close()
		if _, err := leader.log.AddObserver(soon(t), memberAt("n3", "n3"), 0); err != nil {
			t.Fatal(err)
		}
		last := leader.log.raft.LastIndex()
		for _, test := range []struct {
			reply    peer.Reply
			promoted bool
		}{
			{peer.Reply{Kind: peer.Refused, Text: "its disk has failed"}, false},
			{peer.Reply{Kind: peer.Done, Value: 0}, false},
			{peer.Reply{Kind: peer.Done, Value: last - 65}, false},
			{peer.Reply{Kind: peer.Done, Value: last - 64}, true},
		} {
			reply.Store(&test.reply)
			_, err := leader.log.Promote(soon(t), "n3", 0)
			if test.promoted != (err == nil) || err != nil && !strings.Contains(err.Error(), "has not copied the log yet: n3") {
				t.Errorf("the observer replies %+v, and the leader has %d entries: %v, want a vote: %v", test.reply, last, err, test.promoted)
			}
		}
	})
}

// A member lost its data and starts again. Until the leader has taken it back it does not count, so no other voter can be
// removed.
func TestVoterWithoutDataDoesNotCount(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		c.kill(followers[0])
		c.wipe(followers[0])
		c.start(followers[0])
		if _, err := leader.log.Remove(soon(t), followers[1].cfg.ID, 0); !errors.Is(err, membership.ErrNoMajority) {
			t.Errorf("%v, want ErrNoMajority", err)
		}
		c.settle()
		if _, err := leader.log.Remove(soon(t), followers[1].cfg.ID, 0); err != nil {
			t.Errorf("after it was taken back: %v", err)
		}
	})
}

// n1 to n4 are voters, and one of them is down. Two others are to be removed at the same time. Without either of them the
// remaining voters have a majority, without both they have none, so one removal is refused.
func TestRemovalsAtTheSameTimeLeaveAMajority(t *testing.T) {
	t.Parallel()
	inBubble(t, 4, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		c.kill(followers[0])
		done := make(chan error)
		for _, n := range followers[1:] {
			go func() {
				_, err := leader.log.Remove(soon(t), n.cfg.ID, 0)
				done <- err
			}()
		}
		if a, b := <-done, <-done; (a == nil) == (b == nil) || !errors.Is(errors.Join(a, b), membership.ErrNoMajority) {
			t.Errorf("the removals end with %v and %v, want one of them to be refused with ErrNoMajority", a, b)
		}
		c.settle()
		leader.propose(t, "still works")
	})
}

// A voter moves to another address. The leader accepts an address only when the voter runs there: the majority may need it.
// Entries that it has missed meanwhile do not matter.
func TestVoterMoves(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		n, other := followers[0], followers[1]
		for host, want := range map[string]string{
			"new":        "does not run at new:2888: start it there first",
			other.cfg.ID: "leads to " + other.cfg.ID + ", and not to " + n.cfg.ID,
		} {
			_, err := other.log.AddObserver(soon(t), memberAt(n.cfg.ID, host), 0)
			if !errors.Is(err, membership.ErrRefused) || !strings.Contains(err.Error(), want) {
				t.Errorf("move to %s: %v, want ErrRefused with %q", host, err, want)
			}
		}
		c.killBeforeMove(n)
		for range 100 {
			leader.propose(t, "record")
			time.Sleep(10 * time.Millisecond) // each gets an entry
		}
		n.host, n.cfg.Members = "new", nil
		c.start(n)
		if _, err := leader.log.AddObserver(soon(t), memberAt(n.cfg.ID, "new"), 0); err != nil {
			t.Fatal(err)
		}
		if got := c.same(); len(got) != 100 {
			t.Errorf("%d records, want 100", len(got))
		}
		if m := leader.log.Status().Members; !slices.Contains(m, memberAt(n.cfg.ID, "new")) {
			t.Errorf("members %+v, want %s at its new address, with its vote", m, n.cfg.ID)
		}
	})
}

// The data folder of a member was copied, and a second node starts with it at another address. While the member runs, the
// copy is refused; the leader does not rely on the word of the copy. When the member has been stopped, the copy takes its
// place.
func TestCopyOfAMemberIsRefusedWhileTheMemberRuns(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		var twin *testNode
		for _, n := range []*testNode{leader, followers[0]} {
			twin = c.joining(n.cfg.ID, followers[1])
			twin.host = "new"
			synctest.Wait() // nothing is written meanwhile
			if err := os.CopyFS(twin.cfg.Dir, os.DirFS(n.cfg.Dir)); err != nil {
				t.Fatal(err)
			}
			want := n.cfg.ID + " runs at " + simnet.Addr(n.cfg.ID) + ": stop it there first"
			if err := c.open(twin); !errors.Is(err, membership.ErrRefused) || !strings.Contains(err.Error(), want) {
				t.Errorf("start a copy of %s: %v, want %q", n.cfg.ID, err, want)
			}
		}
		c.killBeforeMove(followers[0])
		c.start(twin)
		c.same()
		if m := leader.log.Status().Members; !slices.Contains(m, memberAt(twin.cfg.ID, "new")) {
			t.Errorf("members %+v, want %s at its new address, with its vote", m, twin.cfg.ID)
		}
	})
}

// The next six tests show what a node says when it has no leader or cannot join. Time is virtual (testing/synctest).

// logOutput keeps what nodes log.
type logOutput struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

// Write implements io.Writer.
func (l *logOutput) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logOutput) count(words string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), words)
}

// to makes the nodes of a test log here.
func (l *logOutput) to(c *Config) { c.Logger = slog.New(slog.NewTextHandler(l, nil)) }

// A member is removed, once while it runs and once while it is down. Both times it learns that it was removed, and logs it
// once. When it is a member again, it has a leader and no such reason any more.
func TestRemovedNodeLearnsWhyItHasNoLeader(t *testing.T) {
	t.Parallel()
	var logged logOutput
	inBubble(t, 3, logged.to, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		n := followers[0]
		for round, down := range []bool{false, true} {
			if down {
				c.kill(n)
			}
			if _, err := leader.log.Remove(soon(t), n.cfg.ID, 0); err != nil {
				t.Fatal(err)
			}
			if down {
				c.start(n)
			}
			c.settle()
			if why := n.log.Status().NoLeader; !errors.Is(why, membership.ErrRemoved) || logged.count("this node was removed from the cluster") != round+1 {
				t.Errorf("removed while it is down: %v: the reason is %v, want ErrRemoved, logged once; log:\n%s", down, why, &logged.text)
			}
			_, add := leader.log.AddObserver(soon(t), memberAt(n.cfg.ID, n.cfg.ID), 0)
			_, promote := leader.log.Promote(soon(t), n.cfg.ID, 0)
			if err := errors.Join(add, promote); err != nil {
				t.Fatal(err)
			}
			c.settle()
			n.propose(t, "a member again")
			if why := n.log.Status().NoLeader; why != nil {
				t.Errorf("the node has a leader, and a reason why it has none: %v", why)
			}
		}
		c.kill(leader)
		c.kill(followers[1])
		c.settle()
		if why := n.log.Status().NoLeader; why != nil {
			t.Errorf("the node is a member and the others are down, and the reason is %v, want none", why)
		}
	})
}

// The member list has a wrong address for a member, so the leader does not reach it. After some seconds the member learns
// both addresses. When no other node runs, it does not believe that it was removed.
func TestMemberWithAWrongAddressLearnsIt(t *testing.T) {
	t.Parallel()
	var logged logOutput
	inBubble(t, 3, logged.to, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		n := followers[0]
		c.killBeforeMove(n)
		// AddObserver would refuse this address.
		if err := leader.log.raft.AddVoter(raft.ServerID(n.cfg.ID), "wrong:2888", 0, time.Second).Error(); err != nil {
			t.Fatal(err)
		}
		leader.log.changed.send() // as every change of the members does
		c.start(n)
		pass(4 * time.Second)
		if why := n.log.Status().NoLeader; why != nil {
			t.Errorf("the reason is %v after 4s, want none: the leader may still find the node", why)
		}
		c.settle()
		want := "the leader cannot reach this node at wrong:2888, its address in the member list; this node's address is " + simnet.Addr(n.cfg.ID)
		if why := n.log.Status().NoLeader; why == nil || !strings.Contains(why.Error(), want) || logged.count(want) != 1 {
			t.Errorf("the reason is %v, want %q, logged once", why, want)
		}
		c.kill(leader)
		c.kill(followers[1])
		c.settle()
		if why := n.log.Status().NoLeader; errors.Is(why, membership.ErrRemoved) {
			t.Errorf("no other node runs, and the reason is %v", why)
		}
	})
}

// A node without data has another address of n2 in its list than the cluster. It waits, and says what to do.
func TestNewNodeWithAnotherMemberList(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, nil, func(t *testing.T, c *testNodes) {
		n3 := c.add("n3")
		n3.cfg.Members = []cluster.Member{memberAt("n1", "n1"), memberAt("n2", "other"), memberAt("n3", "n3")}
		c.start(n3)
		c.settle()
		why := n3.log.Status().NoLeader
		if !errors.Is(why, membership.ErrOtherCluster) || !strings.Contains(why.Error(), "cluster.members must be the list with which the cluster began") {
			t.Errorf("the reason is %v, want ErrOtherCluster and advice", why)
		}
	})
}

// While n3 was down, n1 and n2 lost their data folders and started as a new cluster of two. n3 has the log of the old one,
// and says what to do.
func TestMemberOfAClusterThatWasReplaced(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		for i, n := range c.nodes {
			c.kill(n)
			if i < 2 {
				c.wipe(n)
				n.cfg.Members = n.cfg.Members[:2]
			}
		}
		for _, n := range c.nodes {
			c.start(n)
		}
		c.settle()
		why := c.nodes[2].log.Status().NoLeader
		if !errors.Is(why, membership.ErrOtherCluster) || !strings.Contains(why.Error(), "than n1, n2") {
			t.Errorf("the reason is %v, want ErrOtherCluster and advice", why)
		}
	})
}

// A node asks at four addresses to be added, and no member answers there. Open fails after thirty seconds, or when the
// caller gives up. The log, and then the error, say what is wrong at each address.
func TestJoinNamesWhatIsWrongAtEachAddress(t *testing.T) {
	t.Parallel()
	for _, giveUp := range []time.Duration{0, 10 * time.Second} {
		var logged logOutput
		inBubble(t, 1, logged.to, func(t *testing.T, c *testNodes) {
			for host, serve := range map[string]func(net.Conn){
				"silent": func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) },
				"closes": func(conn net.Conn) { _, _ = io.ReadFull(conn, make([]byte, 20)) }, // a part of the request
			} {
				l := c.net.Listen(host)
				defer l.Close()
				go func() {
					for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
						serve(conn)
						conn.Close()
					}
				}()
			}
			c.kill(c.nodes[0])
			n2 := c.joining("n2", c.nodes[0])
			n2.cfg.Join = append(n2.cfg.Join, simnet.Addr("nothing"), simnet.Addr("silent"), simnet.Addr("closes"))
			start, want := time.Now(), 30*time.Second
			if giveUp > 0 {
				stop := make(chan struct{})
				time.AfterFunc(giveUp, func() { close(stop) })
				n2.cfg.GiveUp, want = stop, giveUp
			}
			err := c.open(n2)
			if took := time.Since(start).Round(time.Second); err == nil || took != want {
				t.Errorf("%v after %v, want an error after %v", err, took, want)
			}
			for _, words := range []string{
				"dial n1: refused", "dial nothing: no node has this name", "ask silent:2888: it accepted the connection and did not answer",
				"ask closes:2888: it closed the connection",
			} {
				if !strings.Contains(err.Error(), words) || logged.count(words) == 0 {
					t.Errorf("%q is missing in the error %q, or in the log", words, err)
				}
			}
		})
	}
}

// A node with the data of one cluster cannot join another.
func TestNodeOfAnotherClusterCannotJoin(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		other := c.add("x1")
		c.start(other)
		c.settle()
		c.kill(other)
		other.cfg.Join = []string{simnet.Addr("n1")}
		want := "this is cluster " + c.nodes[0].log.Status().Cluster
		if err := c.open(other); !errors.Is(err, membership.ErrOtherCluster) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want ErrOtherCluster with %q", err, want)
		}
	})
}

// TestSurvey: every member tells which ones are down and which are behind, and by how much.
func TestSurvey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 5, func(cfg *Config) { cfg.Serves = cfg.ID + ":2181" })
		n1, n2, n5 := c.nodes[0], c.nodes[1], c.nodes[4]
		c.makeLeader(n1)
		n1.propose(t, "a")
		c.same()
		survey := func(n *testNode) string {
			var lines []string
			for _, s := range n.log.Survey(t.Context(), time.Second) {
				lines = append(lines, fmt.Sprint(s.ID, " ", s.Serves, " ", s.Behind, " ", s.Err))
			}
			slices.Sort(lines)
			return strings.Join(lines, "\n")
		}
		well := "n1 n1:2181 0 <nil>\nn2 n2:2181 0 <nil>\nn3 n3:2181 0 <nil>\nn4 n4:2181 0 <nil>\nn5 n5:2181 0 <nil>"
		if got := survey(n2); got != well {
			t.Errorf("got\n%s\nwant\n%s", got, well)
		}

		c.kill(n5)
		c.net.Cut("n1", "n3") // n3 gets nothing, and answers n2
		for i := range 3 {
			n1.propose(t, fmt.Sprint(i))
			pass(100 * time.Millisecond)
		}
		got := survey(n2)
		for _, want := range []string{"n2 n2:2181 0 <nil>", "n3 n3:2181 3 <nil>", "n5  0 "} {
			if !strings.Contains(got, want) {
				t.Errorf("got\n%s\nwithout %s", got, want)
			}
		}
		if got := survey(n1); !strings.Contains(got, "n3  0 no answer within 1s") {
			t.Errorf("the leader says\n%s", got)
		}
	})
}

// The logs have no warning about members that were stopped on purpose, whether they led or followed, and however long they
// are away. Once a member is back, its death is a warning again.
func TestStopOnPurposeIsNoWarning(t *testing.T) {
	t.Parallel()
	var logged logOutput
	inBubble(t, 3, logged.to, func(t *testing.T, c *testNodes) {
		c.same()
		c.leader()
		warnings := func() int { return logged.count("level=WARN") + logged.count("level=ERROR") }
		early := warnings() // of the first election, in which several members may be candidates
		for _, follows := range []bool{true, false} {
			n, followers := c.leader()
			if follows {
				n = followers[0]
			}
			before := logged.count("a member stops")
			c.stop(n)
			<-time.After(time.Minute)
			if got := logged.count("a member stops") - before; got != 2 {
				t.Errorf("%d members say that another one stops, want 2", got)
			}
			c.start(n)
			c.same()
		}
		if n := warnings() - early; n != 0 {
			t.Errorf("%d warnings:\n%s", n, logged.text.String())
		}
		_, followers := c.leader()
		c.kill(followers[0])
		<-time.After(time.Minute)
		if warnings() == early {
			t.Error("no warning about a member that has died")
		}
	})
}

// TestScenarios plays the files in testdata/scenarios. Each is the life of one cluster, on virtual time and real timeouts. A
// directive does something, waits until the cluster is quiet, and prints the state of all running nodes:
//
//	cluster N                     start the nodes n1 to nN, which know each other
//	propose NODE RECORD...        propose records on a node
//	leader NODE                   transfer leadership to a node
//	kill | stop | start NODE...   end processes as kill -9 does, close nodes in order, start them with their data
//	wipe NODE                     delete the data of a node that does not run
//	cut NODE | heal               cut a node off from all others; end all cuts
//	fail-disk NODE                from now on the disk fails to sync
//	fix-disk NODE                 the disk works again, and has lost what it failed to sync; the node must not run
//	fill NODE N                   propose N records of a kilobyte
//	snapshot NODE                 write a snapshot and delete the log behind it
//	join NODE via NODE [observer] start a new node that asks a member to add it
//	add | promote | remove NODE via NODE     ask a member for a change of the members
//	vote NODE via NODE            give an observer a vote if it has the log by now
//	damage NODE                   change the data of a node in memory; it notices that when it applies the record check
//	outdate NODE                  from now on the node cannot read the record check, which a newer version has written
//	first NODE                    the index of the first entry in a node's log
//	restored NODE                 how often a node has restored a snapshot
//
// An error is printed before the state. go test ./core/replica -run Scenarios -rewrite writes the results of changed
// scenarios; read the difference.
func TestScenarios(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata/scenarios", func(t *testing.T, path string) {
		synctest.Test(t, func(t *testing.T) {
			s := &scenario{t: t}
			datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string { return s.run(d) })
		})
	})
}

type scenario struct {
	*testNodes
	t *testing.T
}

func (s *scenario) run(d *datadriven.TestData) string {
	var args []string
	for _, a := range d.CmdArgs {
		args = append(args, a.Key)
	}
	if d.Cmd == "cluster" {
		var size int
		d.ScanArgs(s.t, "nodes", &size)
		s.testNodes = startNodes(s.t, size, func(c *Config) { c.TrailingLogs, c.Disk = 1, disktest.New() })
		return s.describe()
	}
	var out string
	if err := s.do(d.Cmd, args, &out); err != nil {
		out = "error: " + err.Error() + "\n"
	}
	if d.Cmd == "restored" || d.Cmd == "first" {
		return out
	}
	s.settle()
	return out + s.describe()
}

func (s *scenario) node(id string) *testNode {
	i := slices.IndexFunc(s.nodes, func(n *testNode) bool { return n.cfg.ID == id })
	if i < 0 {
		s.t.Fatalf("there is no node %q", id)
	}
	return s.nodes[i]
}

func (s *scenario) do(command string, args []string, out *string) error {
	if slices.Contains(args, "via") {
		return s.change(command, args)
	}
	for _, id := range args[:min(len(args), 1)] {
		switch n := s.node(id); command {
		case "propose":
			for _, r := range args[1:] {
				if err := n.log.Propose([]byte(r)); err != nil {
					return err
				}
			}
			return nil
		case "leader":
			s.makeLeader(n)
			return nil
		case "snapshot":
			return n.log.Snapshot()
		case "wipe":
			s.wipe(n)
			return nil
		case "cut":
			for _, other := range s.nodes {
				s.net.Cut(id, other.cfg.ID)
			}
			return nil
		case "fail-disk":
			n.cfg.Disk.(*disktest.Disk).Fail(disktest.Sync)
			return nil
		case "fix-disk":
			n.cfg.Disk.(*disktest.Disk).PowerCut(0)
			return nil
		case "fill":
			return s.fill(n, args[1])
		case "damage":
			read(n.testMachine, func() int { n.records[0], n.halt = "damaged", ErrStateDiffers; return 0 })
			return nil
		case "outdate":
			read(n.testMachine, func() int { n.halt = ErrNewerVersion; return 0 })
			return nil
		case "first":
			first, err := n.log.store.FirstIndex()
			*out = fmt.Sprintln(first)
			return err
		case "restored":
			*out = fmt.Sprintln(read(n.testMachine, func() int { return n.restored }))
			return nil
		}
	}
	if command == "heal" {
		s.net.Heal()
		return nil
	}
	return s.eachNode(command, args)
}

// fill waits for each record, so that each gets an entry.
func (s *scenario) fill(n *testNode, count string) error {
	many, err := strconv.Atoi(count)
	for i := 0; i < many && err == nil; i++ {
		err = n.log.Propose(fmt.Appendf(nil, "%01000d", i))
		time.Sleep(10 * time.Millisecond)
	}
	return err
}

func (s *scenario) eachNode(command string, ids []string) error {
	for _, id := range ids {
		switch n := s.node(id); command {
		case "kill":
			s.kill(n)
		case "stop":
			s.stop(n)
		case "start":
			if err := s.open(n); err != nil {
				return err
			}
		default:
			s.t.Fatalf("unknown directive %q", command)
		}
	}
	return nil
}

// change asks a member for a change. The time limit is virtual.
func (s *scenario) change(command string, args []string) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	id, via := args[0], s.node(args[2])
	var err error
	switch command {
	case "join":
		n := s.add(id)
		n.cfg.Join, n.cfg.Observer = []string{simnet.Addr(via.cfg.ID)}, slices.Contains(args, "observer")
		err = s.open(n)
	case "add":
		_, err = via.log.AddObserver(ctx, cluster.Member{ID: id, Addr: simnet.Addr(id)}, 0)
	case "promote":
		_, err = via.log.Promote(ctx, id, 0)
	case "vote":
		_, err = via.log.GiveVote(ctx, cluster.Member{ID: id, Addr: simnet.Addr(id)}, via.log.Status().MembersIndex)
	case "remove":
		_, err = via.log.Remove(ctx, id, 0)
	default:
		err = errors.New("unknown directive " + command)
	}
	return err
}
