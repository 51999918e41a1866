package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/peer"
)

// endElections sets all timeouts to an hour: from now on only a transfer of leadership can make a leader.
func (c *testNodes) endElections() {
	for _, n := range c.nodes {
		n.cfg.HeartbeatTimeout, n.cfg.ElectionTimeout = time.Hour, time.Hour
		err := n.log.raft.tune(func(r *raft.ReloadableConfig) { r.HeartbeatTimeout, r.ElectionTimeout = time.Hour, time.Hour })
		if err != nil {
			c.t.Fatal(err)
		}
	}
}

// lastOf gives the last calls of a machine.
func lastOf(n *testNode, count int) []string {
	calls := read(n.testMachine, func() []string { return slices.Clone(n.calls) })
	return calls[max(0, len(calls)-count):]
}

// When the leader dies, a follower that has proposed records learns, in this order, that they may be lost, that there is no
// leader, and then of the next leader. One that has proposed none learns of no loss.
func TestMachineHearsOfALostLeader(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		followers[0].propose(t, "before")
		c.same()
		c.kill(leader)
		c.settle()
		for i, n := range followers {
			want := []string{"records may be lost", "no leader"}[i:]
			got := lastOf(n, len(want)+1)
			if next := got[len(want)]; !slices.Equal(got[:len(want)], want) || next != "lead" && !strings.HasPrefix(next, "follow n") {
				t.Errorf("%s was told %q, want %q and then the next leader", n.cfg.ID, got, want)
			}
		}
		if slices.Contains(followers[1].calls, "records may be lost") {
			t.Errorf("%s has proposed nothing and was told %q", followers[1].cfg.ID, followers[1].calls)
		}
	})
}

// A leader that has lost its majority gives up, and says that its records may be lost.
func TestLeaderWithoutMajorityGivesUp(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		for _, n := range followers {
			c.kill(n)
		}
		leader.propose(t, "not committed")
		c.settle()
		if got, want := lastOf(leader, 3), []string{"lead", "records may be lost", "no leader"}; !slices.Equal(got, want) {
			t.Errorf("the leader was told %q, want %q", got, want)
		}
		if err := leader.log.Propose(nil); !errors.Is(err, ErrNoLeader) {
			t.Errorf("propose: %v, want ErrNoLeader", err)
		}
	})
}

// When only the stream to a leader breaks, the follower hears once of a loss, and follows the same leader again.
func TestBrokenStream(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		n := followers[0]
		n.propose(t, "before")
		c.same()
		if got := leader.log.Status().Followers; !slices.Equal(got, []string{followers[0].cfg.ID, followers[1].cfg.ID}) {
			t.Errorf("the leader has the followers %q", got)
		}
		if got := n.log.Status().Followers; got != nil {
			t.Errorf("a follower has the followers %q", got)
		}
		c.net.Break(n.cfg.ID, leader.cfg.ID)
		c.settle()
		n.propose(t, "after")
		c.same()
		if got, want := lastOf(n, 3), []string{"records may be lost", "no leader", "follow " + leader.cfg.ID}; !slices.Equal(got, want) {
			t.Errorf("the follower was told %q, want %q", got, want)
		}
	})
}

// One node after the other is stopped in order and started again. Leadership is handed over each time, nothing is lost, and
// the records of each node stay in their order.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		c.endElections()
		var want []string
		propose := func(n *testNode, record string) {
			n.propose(t, record)
			want = append(want, record)
			c.same()
		}
		for i, stopped := range c.nodes {
			for _, n := range c.nodes {
				propose(n, fmt.Sprintf("before %d from %s", i, n.cfg.ID))
			}
			c.stop(stopped)
			c.settle()
			for _, n := range c.running() {
				propose(n, fmt.Sprintf("without %s from %s", stopped.cfg.ID, n.cfg.ID))
			}
			c.start(stopped)
			c.settle()
		}
		if got := c.same(); !slices.Equal(got, want) {
			t.Errorf("records %q, want %q", got, want)
		}
	})
}

// A leader that is closed while it writes a snapshot hands leadership over first.
func TestLeaderIsClosedWhileItWritesASnapshot(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		c.endElections()
		leader, followers := c.leader()
		leader.propose(t, "a")
		c.same()
		writing, finish := make(chan struct{}), make(chan struct{})
		read(leader.testMachine, func() bool {
			leader.onSave = func() { close(writing); <-finish }
			return true
		})
		leader.log.fsm.size.due.send()
		<-writing
		closed := make(chan struct{})
		go func() { c.stop(leader); close(closed) }()
		c.settle()
		followers[0].propose(t, "b")
		c.settle()
		if got := followers[1].state(); !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("the others have %q while the old leader writes its snapshot", got)
		}
		close(finish)
		<-closed
	})
}

// An idle follower applies a record at once, although raft would tell it of the commit only after an hour.
func TestFollowersLearnOfCommitsAtOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, func(c *Config) { c.CommitTimeout = time.Hour }, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		leader.propose(t, "a")
		pass(100 * time.Millisecond)
		if got := followers[0].state(); len(got) != 1 {
			t.Errorf("the follower has applied %d records after 100 ms", len(got))
		}
	})
}

// Entries that are sent early get lost, arrive twice, or arrive after newer ones, and leaders die meanwhile. All nodes apply
// the same, and nothing that was applied is taken back.
func TestEarlyEntriesOnABadNetwork(t *testing.T) {
	t.Parallel()
	tune := func(c *Config) { c.wrapAppend, c.CommitTimeout = badNetwork(uint64(c.ID[1])), 10*time.Millisecond }
	inBubble(t, 3, tune, func(t *testing.T, c *testNodes) {
		var kept []string
		for round := range 3 {
			leader, _ := c.leader()
			for i := range 200 {
				for _, n := range c.nodes {
					_ = n.log.Propose(fmt.Appendf(nil, "%d %s %d", round, n.cfg.ID, i)) // fails while the leader changes
				}
				pass(time.Millisecond)
			}
			applied := leader.state()
			if len(applied) < len(kept)+200 || !slices.Equal(applied[:len(kept)], kept) {
				t.Fatalf("the leader has applied %d records, and before it were %d", len(applied), len(kept))
			}
			kept = applied
			c.kill(leader)
			c.settle()
			c.start(leader)
			c.settle()
		}
		if got := c.same(); !slices.Equal(got[:len(kept)], kept) {
			t.Error("records that were applied have changed")
		}
	})
}

// badNetwork loses, repeats and reorders the messages with early entries.
func badNetwork(seed uint64) func(raft.ServerID, peer.Append) peer.Append {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 0))
	older := make(map[raft.ServerID]*raft.AppendEntriesRequest)
	return func(to raft.ServerID, send peer.Append) peer.Append {
		return func(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
			mu.Lock()
			fate, again := random.IntN(8), older[to]
			older[to] = req
			mu.Unlock()
			ignored := new(raft.AppendEntriesResponse)
			switch fate {
			case 0:
				return errors.New("the message was lost")
			case 1:
				return errors.Join(errors.New("the reply was lost"), send(req, ignored))
			case 2:
				_ = send(req, ignored)
			case 3:
				if again != nil {
					_ = send(again, ignored)
				}
			}
			return send(req, resp)
		}
	}
}
