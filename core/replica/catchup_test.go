package replica

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/raftlog"
)

// A follower that was down for seconds or minutes has what it missed two seconds of virtual time after its return.
func TestFollowerCatchesUpSoonAfterItsReturn(t *testing.T) {
	t.Parallel()
	for name, snapshot := range map[string]bool{"from the log": false, "from a snapshot": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, func(c *Config) { c.TrailingLogs = 1 }, func(t *testing.T, c *testNodes) {
				leader, followers := c.leader()
				away := followers[0]
				for _, down := range []time.Duration{6 * time.Second, 25 * time.Second, 3 * time.Minute} {
					c.kill(away)
					for range 3 {
						leader.propose(t, strings.Repeat("x", leader.cfg.SegmentSize)) // raft-wal drops whole files
						pass(time.Millisecond)
					}
					if snapshot {
						if err := leader.log.Snapshot(); err != nil {
							t.Fatal(err)
						}
					}
					pass(down)
					c.start(away)
					pass(2 * time.Second)
					if got, want := len(away.state()), len(leader.state()); got != want {
						t.Errorf("after %v down, the follower has %d of %d records", down, got, want)
					}
					if restored := read(away.testMachine, func() int { return away.restored }); snapshot && restored == 0 {
						t.Errorf("after %v down, the follower got no snapshot", down)
					}
					c.settle()
				}
			})
		})
	}
}

// A follower dies while it copies a snapshot, and stays down until raft's pauses are at their longest.
func TestFollowerThatDiedDuringASnapshotCatchesUpSoon(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(c *Config) { c.TrailingLogs = 1 }, func(t *testing.T, c *testNodes) {
		leader, _ := c.leader()
		away := c.joinObserver("n2", leader)
		c.kill(away)
		record := make([]byte, 300<<10)
		for seed := range byte(3) {
			_, _ = rand.NewChaCha8([32]byte{seed}).Read(record) // snapshots are compressed
			leader.proposeInTurn(t, string(record))
		}
		if err := leader.log.Snapshot(); err != nil {
			t.Fatal(err)
		}
		c.net.Limit("n2", 128<<10)
		c.start(away)
		pass(3 * time.Second)
		if got := len(away.state()); got > 0 {
			t.Fatalf("the follower has %d records before the snapshot can have arrived", got)
		}
		c.kill(away)
		c.net.Limit("n2", 100<<20)
		pass(11 * time.Minute)
		c.start(away)
		if pass(3 * time.Second); len(away.state()) != 3 {
			t.Errorf("the follower has %d of 3 records", len(away.state()))
		}
	})
}

// A follower was sent two entries by a leader that died. The others have other entries in their place, and the leader has a
// snapshot that ends exactly there. The follower drops its entries and catches up.
func TestFollowerWithOtherEntriesWhereTheSnapshotEnds(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.TrailingLogs = 1 }, func(t *testing.T, c *testNodes) {
		c.makeLeader(c.nodes[0])
		c.nodes[0].propose(t, "one")
		c.same()
		behind, others := c.nodes[2], c.nodes[:2]
		term := behind.log.Status().Term
		c.kill(behind)
		last := appendOldEntries(t, behind, term, 2)
		c.kill(c.nodes[0]) // the next term begins with two entries of raft's own
		c.start(c.nodes[0])
		c.settle()
		for _, n := range others {
			if err := n.log.Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
		if leader, _ := c.leader(); leader.log.Status().LastIndex != last || leader.log.Status().Term == term {
			t.Fatalf("the leader's log ends with entry %d in term %d, want %d in a later term than %d",
				leader.log.Status().LastIndex, leader.log.Status().Term, last, term)
		}
		c.start(behind)
		c.settle()
		others[0].propose(t, "two")
		if got := c.same(); !slices.Equal(got, []string{"one", "two"}) {
			t.Errorf("records %q", got)
		}
	})
}

// appendOldEntries appends entries without records to the log of a node that does not run, and gives the index of the last.
func appendOldEntries(t *testing.T, n *testNode, term uint64, count int) (last uint64) {
	t.Helper()
	s, err := disk.Open(disk.Config{Dir: n.cfg.Dir, SegmentSize: n.cfg.SegmentSize, SnapshotRetain: 1, Logger: raftlog.New(discard)})
	if err != nil {
		t.Fatal(err)
	}
	last, err = s.LastIndex()
	for range count {
		last++
		err = errors.Join(err, s.StoreLog(&raft.Log{Index: last, Term: term, Type: raft.LogCommand, Data: batch.New(0, term)}))
	}
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	return last
}
