package replica

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/simnet"
)

// These tests show what becomes of a follower during and after the installation of a snapshot.

func shortLog(c *Config) { c.TrailingLogs = 1 }

// compact has the leader write three records, and all running nodes delete their log up to there.
func (c *testNodes) compact() {
	c.t.Helper()
	leader, _ := c.leader()
	for range 3 {
		leader.propose(c.t, strings.Repeat("x", leader.cfg.SegmentSize)) // raft-wal drops whole files
		pass(100 * time.Millisecond)
	}
	for _, n := range c.running() {
		if err := n.log.Snapshot(); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (n *testNode) restores() int { return read(n.testMachine, func() int { return n.restored }) }

// A follower has installed a snapshot and gets the next entry, but its reply is lost. The leader resends the entry, and the
// follower accepts it. The cluster needs that, because the third node dies.
func TestReplyIsLostAfterASnapshot(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, shortLog, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		follower := followers[0]
		c.kill(follower)
		c.compact()
		c.start(follower)
		if c.same(); follower.restores() != 1 {
			t.Fatalf("the follower has restored %d snapshots, want one", follower.restores())
		}
		c.net.CutOneWay(follower.cfg.ID, leader.cfg.ID)
		leader.propose(t, "one")
		pass(100 * time.Millisecond)
		c.net.Break(follower.cfg.ID, leader.cfg.ID)
		c.net.Heal()
		pass(time.Second)
		c.kill(followers[1])
		leader.propose(t, "two")
		if got := c.same(); !slices.Equal(got[3:], []string{"one", "two"}) {
			t.Errorf("records %q", got[3:])
		}
	})
}

// A follower has entries of a dead leader up to the end of the new leader's snapshot, or further. It installs the snapshot
// once, and takes the entries behind it.
func TestSnapshotReplacesEntriesOfAnotherTerm(t *testing.T) {
	t.Parallel()
	for name, further := range map[string]int{"up to its end": 0, "beyond its end": 3} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, shortLog, func(t *testing.T, c *testNodes) {
				old, followers := c.leader()
				follower := followers[0]
				had := follower.log.Status()
				c.kill(follower)
				c.kill(old)
				c.start(old)
				c.settle()
				c.compact()
				leader, _ := c.leader()
				appendOldEntries(t, follower, had.Term, int(leader.log.Status().LastIndex-had.LastIndex)+further)
				c.start(follower)
				pass(2 * time.Second)
				if err := follower.log.Snapshot(); err != nil { // raft does that when the cluster is idle
					t.Fatal(err)
				}
				leader.propose(t, "one")
				if pass(2 * time.Second); len(follower.state()) != 4 || follower.restores() != 1 {
					t.Errorf("the follower has %d records from %d snapshots, want 4 and one", len(follower.state()), follower.restores())
				}
			})
		})
	}
}

// sendSnapshotTo sends the newest snapshot of the leader as raft's own transport does, without a question before.
func (n *testNode) sendSnapshotTo(t *testing.T, to *testNode) {
	t.Helper()
	list, err := n.log.store.Snapshots().List()
	if err != nil || len(list) == 0 {
		t.Fatalf("snapshots %v, %v, want one", list, err)
	}
	meta, content, err := n.log.store.Snapshots().Open(list[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	defer content.Close()
	req := raft.InstallSnapshotRequest{
		RPCHeader: n.header(), Term: n.log.raft.CurrentTerm(), SnapshotVersion: meta.Version, LastLogIndex: meta.Index, LastLogTerm: meta.Term,
		Size: meta.Size, Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex,
	}
	var resp raft.InstallSnapshotResponse
	id, addr := raft.ServerID(to.cfg.ID), raft.ServerAddress(simnet.Addr(to.cfg.ID))
	if err := n.log.transport.NetworkTransport.InstallSnapshot(id, named(raft.Server{ID: id, Address: addr}), &req, &resp, content); err != nil || !resp.Success {
		t.Errorf("reply %+v, %v, want success", resp, err)
	}
}

func (n *testNode) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.ID), Addr: []byte(simnet.Addr(n.cfg.ID))}
}

// A snapshot arrives when the follower is past it, and has a newer member list. The follower keeps its state and that list.
func TestLateSnapshotIsNotInstalled(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		follower := followers[0]
		c.compact()
		c.joinObserver("n4", leader)
		leader.propose(t, "one")
		c.same()
		leader.sendSnapshotTo(t, follower)
		c.settle()
		if members := len(follower.log.raft.servers()); members != 4 || follower.restores() != 0 {
			t.Errorf("the follower has %d members and has restored %d snapshots, want 4 and none", members, follower.restores())
		}
	})
}

// A follower installs a snapshot while it still writes an older one of its own. Later it leads, and brings a new member up
// to date.
func TestOwnSnapshotEndsAfterAnInstalledOne(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, shortLog, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		slow := followers[0]
		resume := make(chan struct{})
		read(slow.testMachine, func() any { slow.onSave = func() { <-resume }; return nil })
		written := slow.log.raft.Snapshot()
		pass(time.Second)
		for _, n := range []*testNode{leader, followers[1]} {
			c.net.Cut(slow.cfg.ID, n.cfg.ID)
		}
		for range 3 {
			leader.propose(t, strings.Repeat("x", leader.cfg.SegmentSize))
			pass(100 * time.Millisecond)
		}
		if err := leader.log.Snapshot(); err != nil {
			t.Error(err)
		}
		c.net.Break(slow.cfg.ID, leader.cfg.ID)
		c.net.Heal()
		c.settle()
		leader.propose(t, "one")
		c.settle()
		close(resume)
		if err := written.Error(); slow.restores() != 1 {
			t.Fatalf("the follower has restored %d snapshots, want one; its own: %v", slow.restores(), err)
		}
		c.makeLeader(slow)
		n4 := c.joining("n4", slow)
		n4.cfg.Observer = true
		c.start(n4)
		if pass(2 * time.Second); len(n4.state()) != 4 {
			t.Errorf("the new member has %d of 4 records", len(n4.state()))
		}
	})
}
