package replica

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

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
