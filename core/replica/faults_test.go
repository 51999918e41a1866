package replica

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

func withDisks(c *Config) { c.Disk = disktest.New() }

func (n *testNode) disk() *disktest.Disk { return n.cfg.Disk.(*disktest.Disk) }

// slowTerms is the file with the term and the vote on a slow disk. It makes one write at a time, as bolt does.
type slowTerms struct {
	types.MetaStore
	writer  chan struct{}
	delay   atomic.Int64                 // of each write
	onWrite atomic.Pointer[func(uint64)] // called when the write of a term begins
}

func newSlowTerms(delay time.Duration) *slowTerms {
	m := &slowTerms{MetaStore: new(metadb.BoltMetaDB), writer: make(chan struct{}, 1)}
	m.delay.Store(int64(delay))
	return m
}

func (m *slowTerms) SetStable(key, value []byte) error {
	m.writer <- struct{}{}
	defer func() { <-m.writer }()
	if f := m.onWrite.Load(); f != nil && string(key) == "CurrentTerm" {
		(*f)(binary.LittleEndian.Uint64(value))
	}
	time.Sleep(time.Duration(m.delay.Load())) // on the virtual time of testing/synctest
	return m.MetaStore.SetStable(key, value)
}

// A member that has missed the election of term 11 gets that leader's heartbeat while it stores term 12 for a candidate.
func TestHeartbeatDoesNotSetTheTermBack(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.metaStore = newSlowTerms(10 * time.Millisecond) }, func(t *testing.T, c *testNodes) {
		sender, others := c.leader()
		late := others[0]
		to := raft.ServerAddress(simnet.Addr(late.cfg.ID))
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(sender.cfg.ID), Addr: []byte(simnet.Addr(sender.cfg.ID))}
		written := make(chan uint64, 100)
		onWrite := func(term uint64) {
			if written <- term; term == 12 {
				go sender.log.transport.AppendEntries(raft.ServerID(late.cfg.ID), to,
					&raft.AppendEntriesRequest{RPCHeader: header, Term: 11}, new(raft.AppendEntriesResponse))
			}
		}
		late.cfg.metaStore.(*slowTerms).onWrite.Store(&onWrite)
		vote := &raft.RequestVoteRequest{RPCHeader: header, Term: 12, LastLogIndex: 99, LastLogTerm: 11, LeadershipTransfer: true}
		if err := sender.log.transport.RequestVote(raft.ServerID(late.cfg.ID), to, vote, new(raft.RequestVoteResponse)); err != nil {
			t.Fatal(err)
		}
		pass(50 * time.Millisecond)
		var stored []uint64
		for len(written) > 0 {
			stored = append(stored, <-written)
		}
		if !slices.IsSorted(stored) || late.log.raft.CurrentTerm() != 12 {
			t.Errorf("the member has stored the terms %d, and is in term %d", stored, late.log.raft.CurrentTerm())
		}
		c.settle()
	})
}

// The old leader has an entry that no other member has. The first write of the next leader is slow, so its raft sends a
// message without entries that has a newer commit index.
func TestFollowerCommitsOnlyWhatTheLeaderHasCompared(t *testing.T) {
	t.Parallel()
	writes := []time.Duration{500 * time.Millisecond, 200 * time.Millisecond, 100 * time.Millisecond, 30 * time.Millisecond}
	if testing.Short() {
		writes = writes[:1]
	}
	for _, slow := range writes {
		for _, back := range []time.Duration{slow * 9 / 10, slow, slow * 11 / 10, slow * 13 / 10} {
			inBubble(t, 3, func(c *Config) { withDisks(c); defaultCommitTimeout(c) }, func(t *testing.T, c *testNodes) {
				old, others := c.leader()
				old.proposeInTurn(t, "a")
				for _, n := range others {
					c.net.Cut(old.cfg.ID, n.cfg.ID)
					n.disk().Slow(slow)
				}
				old.proposeInTurn(t, "never committed")
				c.kill(old)
				c.net.Heal()
				for others[0].log.Status().Role != "leader" && others[1].log.Status().Role != "leader" {
					pass(time.Millisecond)
				}
				for _, n := range others {
					n.disk().Slow(0)
				}
				pass(back)
				c.start(old)
				if c.settle(); old.has("never committed") != others[0].has("never committed") {
					t.Errorf("the old leader has returned %v after an election with a first write of %v:\n%s", back, slow, c.describe())
				}
			})
		}
	}
}

// A leader of an earlier release does not lower the commit index of its messages, so the follower does.
func TestFollowerCommitsNothingBehindAMessage(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		old, others := c.leader()
		old.proposeInTurn(t, "a")
		common, term := old.log.raft.LastIndex(), old.log.raft.CurrentTerm()
		for _, n := range others {
			c.net.Cut(old.cfg.ID, n.cfg.ID)
		}
		old.proposeInTurn(t, "never committed")
		c.kill(old)
		c.settle()
		next, rest := c.leader()
		c.kill(rest[0])
		c.settle() // next leads no more, and sends only what the test sends
		c.net.Heal()
		c.start(old)
		req := &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(next.cfg.ID), Addr: []byte(simnet.Addr(next.cfg.ID))},
			Term:      next.log.raft.CurrentTerm(), PrevLogEntry: common, PrevLogTerm: term, LeaderCommitIndex: common + 1,
		}
		var resp raft.AppendEntriesResponse
		err := next.log.transport.NetworkTransport.AppendEntries(raft.ServerID(old.cfg.ID), named(old.place().Server()), req, &resp)
		if pass(time.Millisecond); err != nil || !resp.Success || !slices.Equal(old.state(), []string{"a"}) {
			t.Errorf("the old leader has %q after the reply %+v: %v", old.state(), resp, err)
		}
	})
}

// The leader of two voters removes the other one, and loses power before that entry is on its own disk.
func TestTwoVotersElectAfterAPowerCutInARemoval(t *testing.T) {
	t.Parallel()
	inBubble(t, 2, withDisks, func(t *testing.T, c *testNodes) {
		leader, others := c.leader()
		leader.proposeInTurn(t, "a", "b")
		leader.disk().Fail(disktest.Sync)
		if _, err := leader.log.Remove(soon(t), others[0].cfg.ID, 0); err == nil {
			t.Fatal("the leader has removed a member without its disk")
		}
		if pass(10 * time.Millisecond); len(others[0].log.raft.servers()) != 2 {
			t.Error("the follower has a member list that the leader has not written")
		}
		c.kill(leader)
		leader.disk().PowerCut(0)
		c.start(leader)
		if c.settle(); leader.log.proposals.current() == nil {
			t.Errorf("both members run:\n%s", c.describe())
		}
	})
}

// The leader of two voters removes itself. It writes the member list, and loses its leadership before the other voter has
// the list. It is elected once more and commits the list, and the other voter then leads alone.
func TestLeaderOfTwoFinishesItsOwnRemoval(t *testing.T) {
	t.Parallel()
	for name, restart := range map[string]bool{"after a partition": false, "after a restart": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 2, nil, func(t *testing.T, c *testNodes) {
				old, followers := c.leader()
				other := followers[0]
				old.propose(t, "one")
				c.same()
				c.net.Cut("n1", "n2")
				if err := old.log.raft.RemoveServer(raft.ServerID(old.cfg.ID), 0, 0).Error(); err == nil {
					t.Fatal("the removal was committed without the other voter")
				}
				if restart {
					c.kill(old)
					c.start(old)
				}
				c.net.Break("n1", "n2")
				c.net.Heal()
				pass(30 * time.Second)
				if leader, _ := c.leader(); leader != other {
					t.Fatalf("%s leads, want %s", leader.cfg.ID, other.cfg.ID)
				}
				c.kill(old)
				other.propose(t, "two")
				if got := c.same(); !slices.Equal(got, []string{"one", "two"}) {
					t.Errorf("records %q", got)
				}
			})
		})
	}
}
