package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/core/replica/simnet"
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

// A member lacks entries that its line needs many seconds for. It serves only when it has them all, and says so only then.
func TestMemberServesOnlyAfterItHasCaughtUp(t *testing.T) {
	t.Parallel()
	const entries = 200
	write := func(t *testing.T, leader *testNode) {
		for i := range entries {
			leader.propose(t, fmt.Sprint(i, strings.Repeat("x", 4<<10)))
			pass(10 * time.Millisecond)
		}
	}
	join := func(observer bool) func(*testing.T, *testNodes, *testNode, []*testNode) *testNode {
		return func(t *testing.T, c *testNodes, leader *testNode, _ []*testNode) *testNode {
			write(t, leader)
			n := c.add("n4")
			n.cfg.Join, n.cfg.Observer = []string{simnet.Addr(leader.cfg.ID)}, observer
			return n
		}
	}
	for name, fallBehind := range map[string]func(t *testing.T, c *testNodes, leader *testNode, others []*testNode) *testNode{
		"new voter":    join(false),
		"new observer": join(true),
		"restarted": func(t *testing.T, c *testNodes, leader *testNode, others []*testNode) *testNode {
			c.stop(others[0])
			write(t, leader)
			return others[0]
		},
		"cut off": func(t *testing.T, c *testNodes, leader *testNode, others []*testNode) *testNode {
			c.net.Pause(others[0].cfg.ID)
			write(t, leader)
			pass(time.Minute)
			c.net.Resume(others[0].cfg.ID)
			return others[0]
		},
		"the leader has only a snapshot": func(t *testing.T, c *testNodes, leader *testNode, others []*testNode) *testNode {
			c.stop(others[0])
			write(t, leader)
			c.settle()
			for _, n := range c.running() {
				must(t, n.log.Snapshot())
				c.kill(n)
			}
			c.start(leader)
			c.start(others[1])
			c.settle()
			return others[0]
		},
	} {
		t.Run(name, func(t *testing.T) {
			logs := make(map[string]*errorLog)
			tune := func(c *Config) {
				logs[c.ID] = new(errorLog)
				c.Logger = slog.New(slog.NewTextHandler(logs[c.ID], nil))
			}
			inBubble(t, 3, tune, func(t *testing.T, c *testNodes) {
				leader, others := c.leader()
				n := fallBehind(t, c, leader, others)
				c.net.Limit(n.cfg.ID, 128<<10)
				if n.log == nil {
					c.start(n)
				}
				saysItServes := func() bool {
					e := logs[n.cfg.ID]
					e.mu.Lock()
					defer e.mu.Unlock()
					return strings.Contains(e.lines.String(), "serves clients again")
				}
				for end := time.Now().Add(time.Minute); !n.serves() && !saysItServes(); pass(10 * time.Millisecond) {
					if time.Now().After(end) {
						t.Fatalf("the member does not serve: %q", string(n.log.Trouble()))
					}
				}
				if has := len(n.state()); has < entries {
					t.Errorf("the member serves with %d of %d records", has, entries)
				}
			})
		})
	}
}

// The next four tests show what becomes of a follower during and after the installation of a snapshot.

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

// oneMegabit is a line of 1 Mbit/s, in bytes per second.
const oneMegabit = 125_000

// leaveBehind kills a follower, and has the others write a snapshot of 3 MB that replaces their logs.
func leaveBehind(t *testing.T, c *testNodes) (leader, other, away *testNode) {
	leader, followers := c.leader()
	c.kill(followers[1])
	fillWithNoise(t, leader)
	c.settle()
	must(t, leader.log.Snapshot())
	must(t, followers[0].log.Snapshot())
	return leader, followers[0], followers[1]
}

// fillWithNoise writes ten records that a snapshot cannot compress.
func fillWithNoise(t *testing.T, leader *testNode) {
	random, record := rand.NewChaCha8([32]byte{}), make([]byte, 300<<10)
	for range 10 {
		_, _ = random.Read(record)
		leader.proposeInTurn(t, string(record))
	}
}

// The leader falls silent while it sends a snapshot. The receiver says that it has no leader, and elects the third voter.
func TestMajorityWritesAfterTheSenderOfASnapshotFallsSilent(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, keepNoLog, func(t *testing.T, c *testNodes) {
		leader, other, away := leaveBehind(t, c)
		c.net.Limit(away.cfg.ID, oneMegabit)
		c.start(away)
		pass(5 * time.Second)
		c.net.Heal()
		c.net.Pause(leader.cfg.ID)
		pass(3 * time.Second)
		if got := away.log.Trouble(); got != NoQuorum {
			t.Errorf("three seconds after the last heartbeat, the receiver reports %q", got)
		}
		pass(6 * time.Second)
		other.propose(t, "later")
		if pass(time.Second); len(away.state()) != 11 {
			t.Errorf("ten seconds after the leader fell silent, the receiver has %d of 11 records", len(away.state()))
		}
	})
}

// A snapshot takes 25 s at 1 Mbit/s, and the line fails for 3 s in between. The leader need not begin again.
func TestSlowSnapshotArrivesAtTheFirstAttempt(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, keepNoLog, func(t *testing.T, c *testNodes) {
		_, _, away := leaveBehind(t, c)
		c.net.Limit(away.cfg.ID, oneMegabit)
		c.start(away)
		pass(15 * time.Second)
		c.net.Pause(away.cfg.ID)
		pass(3 * time.Second)
		c.net.Resume(away.cfg.ID)
		if pass(15 * time.Second); len(away.state()) != 10 {
			t.Errorf("the follower has %d of 10 records", len(away.state()))
		}
	})
}

// A node with a wrong state asks the leader for a snapshot, and the leader falls silent. The node asks the next leader.
func TestCopyOfTheStateOutlivesASilentLeader(t *testing.T) {
	t.Parallel()
	for name, silence := range map[string]func(c *testNodes, leader string){
		"before the snapshot": func(c *testNodes, leader string) { c.net.Pause(leader) },
		"within the snapshot": func(c *testNodes, _ string) {
			c.net.PauseWithin(func(_ string, data []byte) int { return len(data) - 16<<10 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
				leader, followers := c.leader()
				wrong := followers[0]
				fillWithNoise(t, leader)
				c.settle()
				read(leader.testMachine, func() int { leader.onSave = func() { silence(c, leader.cfg.ID) }; return 0 })
				read(wrong.testMachine, func() int { wrong.records[0], wrong.halt = "damaged", ErrStateDiffers; return 0 })
				leader.propose(t, "check")
				if pass(10 * time.Second); wrong.state()[0] == "damaged" {
					t.Errorf("the node has not replaced its state: %v", wrong.log.Status().Halted)
				}
				if next, _ := c.leader(); next == leader {
					t.Error("the leader has not fallen silent")
				}
			})
		})
	}
}
