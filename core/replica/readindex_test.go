package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// sync calls Sync with a limit of time.
func (n *testNode) sync(limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return n.log.Sync(ctx)
}

// write proposes a record, and returns as soon as this node has applied it.
func (n *testNode) write(t *testing.T, record string) {
	t.Helper()
	n.propose(t, record)
	if err := n.log.fsm.progress.await(t.Context(), func() bool { return slices.Contains(n.state(), record) }); err != nil {
		t.Fatal(err)
	}
}

func (n *testNode) mustSee(t *testing.T, record string) {
	t.Helper()
	if err := n.sync(10 * time.Second); err != nil || !slices.Contains(n.state(), record) {
		t.Errorf("%s lacks %s after Sync, which returned %v", n.cfg.ID, record, err)
	}
}

// Each member writes in turn, over slow links. Stored notices let a follower apply before the leader commits.
func TestSyncSeesWhatAnyMemberHasApplied(t *testing.T) {
	for _, size := range []int{1, 2, 3, 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startNodes(t, size, nil)
				observer := c.add("observer")
				observer.cfg.Join, observer.cfg.Observer = []string{c.nodes[0].cfg.Members[0].Addr}, true
				c.start(observer)
				c.settle()
				for _, n := range c.nodes {
					c.net.Slow(n.cfg.ID, 20*time.Millisecond)
				}
				before := c.nodes[0].log.raft.LastIndex()
				for i := range 30 {
					c.nodes[i%len(c.nodes)].write(t, fmt.Sprint(i))
					var readers sync.WaitGroup
					for _, n := range c.nodes {
						readers.Go(func() { n.mustSee(t, fmt.Sprint(i)) })
					}
					readers.Wait()
				}
				if c.settle(); c.nodes[0].log.raft.LastIndex() != before+30 {
					t.Errorf("30 writes and their reads took %d entries", c.nodes[0].log.raft.LastIndex()-before)
				}
			})
		})
	}
}

// The log ends with raft's own entries, which no machine gets, and the states come from snapshots.
func TestSyncAfterElectionsAndSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3, func(cfg *Config) { cfg.TrailingLogs = 1 })
		c.nodes[0].write(t, "a")
		for range 2 {
			_, followers := c.leader()
			c.makeLeader(followers[0])
			for _, n := range c.nodes {
				if err := n.log.Snapshot(); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, n := range c.nodes {
			n.mustSee(t, "a")
		}
		for _, n := range c.nodes {
			c.kill(n)
		}
		for _, n := range c.nodes {
			c.start(n)
		}
		for _, n := range c.nodes { // the first call waits for the election
			n.mustSee(t, "a")
		}
	})
}

// The answers for a first read are on their way when the leader is cut off. They must not count for a second one.
func TestSyncNeedsAnswersToLaterQuestions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3, nil)
		leader, followers := c.leader()
		leader.write(t, "a")
		leader.mustSee(t, "a")
		for _, f := range followers {
			c.net.CutOneWay(f.cfg.ID, leader.cfg.ID)
		}
		first, second := make(chan error), make(chan error)
		go func() { first <- leader.sync(time.Second) }()
		pass(20 * time.Millisecond)
		go func() { second <- leader.sync(time.Second) }()
		for _, f := range followers {
			c.net.Rejoin(f.cfg.ID, leader.cfg.ID)
			c.net.CutOneWay(leader.cfg.ID, f.cfg.ID)
		}
		<-first
		if err := <-second; !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a leader that reaches nobody returned %v", err)
		}
	})
}

// The leader asks the follower that answered last. When that one dies, it asks the other.
func TestSyncSurvivesEachFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 3, nil)
		leader, followers := c.leader()
		for _, f := range followers {
			c.net.Pause(f.cfg.ID)
			if err := leader.sync(50 * time.Millisecond); err != nil {
				t.Errorf("without %s: %v", f.cfg.ID, err)
			}
			c.net.Resume(f.cfg.ID)
			c.settle()
		}
	})
}

// A single voter that gets company must ask from then on.
func TestSyncOfAFormerSingleVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 1, nil)
		first := c.nodes[0]
		first.write(t, "a")
		first.mustSee(t, "a")
		synctest.Wait() // the count includes the goroutines that finish the write
		if allocs := testing.AllocsPerRun(10, func() { _ = first.log.Sync(t.Context()) }); allocs > 0 {
			t.Errorf("a single voter allocates %v times", allocs)
		}
		second := c.add("n2")
		second.cfg.Join = []string{first.cfg.Members[0].Addr}
		c.start(second)
		c.settle()
		second.mustSee(t, "a")
		c.net.Cut("n1", "n2")
		if err := first.sync(time.Second); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("one of two voters returned %v", err)
		}
	})
}
