package peer

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/simnet"
)

// startAll starts a server for each member of a list.
func startAll(t *testing.T, ids ...string) (leader *server, followers []*server) {
	t.Helper()
	n := newNetwork(t)
	var all []*server
	for _, id := range ids {
		s := newServer(t, strings.TrimPrefix(id, "-"), members(ids...))
		s.start(t, n, nil)
		all = append(all, s)
	}
	return leaderOf(t, all...)
}

func (s *server) member() raft.Server {
	return raft.Server{ID: raft.ServerID(s.id), Address: raft.ServerAddress(simnet.Addr(s.id))}
}

// n1 gave n2 and n3 a vote and died. n3 has neither entry, so in its list only n1 votes. n2 needs n3, and is elected.
func TestServerThatKnowsNeitherVoteGrantsAPreVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, old := newNetwork(t), members("n1", "-n2", "-n3")
		n2 := newServer(t, "n2", old, members("n1", "n2", "-n3"), members("n1", "n2", "n3"))
		n3 := newServer(t, "n3", old)
		n2.start(t, n, nil)
		n3.start(t, n, nil)
		leader, _ := leaderOf(t, n2, n3)
		leader.apply(t, "x")
	})
}

// A request to take the leadership arrives late: at an observer, at a follower of another leader, or at the leader. No
// election follows.
func TestLateHandOverStartsNoElection(t *testing.T) {
	for _, to := range []string{"observer", "follower", "leader"} {
		t.Run(to, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leader, followers := startAll(t, "n1", "n2", "n3", "-n4")
				leader.apply(t, "a")
				wait(time.Second)
				term := leader.raft.CurrentTerm()
				way := map[string][2]*server{
					"observer": {leader, followers[2]}, "follower": {followers[0], followers[1]}, "leader": {followers[0], leader},
				}[to]
				if err := way[0].transport.ElectNow(term, way[1].member()); err == nil {
					t.Error("the request was accepted")
				}
				wait(electionTime)
				if now, _ := leaderOf(t, append(followers, leader)...); now != leader || now.raft.CurrentTerm() != term {
					t.Errorf("%s leads in term %d, want %s in term %d", now.id, now.raft.CurrentTerm(), leader.id, term)
				}
			})
		})
	}
}

// n2 is a candidate among three voters when a snapshot with five voters arrives. It does not take that list, with which it
// would still need only two votes.
func TestCandidateInstallsNoSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, list := newNetwork(t), members("n1", "n2", "n3")
		n2 := newServer(t, "n2", list)
		n2.start(t, n, nil)
		wait(electionTime)
		n1 := newServer(t, "n1", list)
		n1.start(t, n, nil) // a follower for a second
		req := raft.InstallSnapshotRequest{
			RPCHeader: n1.transport.appendHeader(1).RPCHeader, Term: 1, SnapshotVersion: 1, LastLogIndex: 9, LastLogTerm: 1, Size: 1,
			Configuration: raft.EncodeConfiguration(members("n1", "n2", "n3", "n4", "n5")), ConfigurationIndex: 9,
		}
		to := n2.member()
		err := n1.transport.NetworkTransport.InstallSnapshot(to.ID, withID(to.ID, to.Address), &req, new(raft.InstallSnapshotResponse), strings.NewReader("a"))
		if got := len(n2.raft.GetConfiguration().Configuration().Servers); got != 3 || err == nil {
			t.Errorf("n2 is a %v with %d members, and answered %v, want 3 members and an error", n2.raft.State(), got, err)
		}
	})
}

// The leader and one follower are cut off from three others. Both have the entry "lost". The leader's goroutine for that
// follower has read "lost" as the entry before the next one when it is held up. Meanwhile the leader rejoins the others,
// which overwrite both entries. The goroutine then reads "kept". It does not send it, and the follower never applies
// "lost".
func TestMessageOfAnEndedTermIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old, followers := startAll(t, "n1", "n2", "n3", "n4", "n5")
		old.apply(t, "a")
		wait(time.Second)
		follower, others, oldTerm := followers[0], followers[1:], old.raft.CurrentTerm()
		for _, s := range others {
			old.network.Cut(old.id, s.id)
			old.network.Cut(follower.id, s.id)
		}
		old.raft.Apply([]byte("lost"), 0)
		settle()
		next, resume := old.lastIndex()+1, make(chan struct{})
		hold := func(index uint64) {
			if index == next {
				<-resume
			}
		}
		old.store.beforeRead.Store(&hold)
		old.transport.StopLeading() // only raft's goroutine sends the next entry
		old.raft.Apply([]byte("lost too"), 0)
		settle()
		old.store.beforeRead.Store(nil)

		leader, _ := leaderOf(t, others...)
		leader.apply(t, "kept")
		for _, s := range others {
			old.network.Break(old.id, s.id)
			old.network.Rejoin(old.id, s.id)
		}
		wait(electionTime)
		want := []string{"a", "kept"}
		if got := old.texts(); !slices.Equal(got, want) || follower.raft.CurrentTerm() != oldTerm {
			t.Errorf("the old leader has applied %q, and the follower has term %d, want %q and %d", got, follower.raft.CurrentTerm(), want, oldTerm)
		}
		close(resume)
		settle()
		old.network.Heal()
		wait(electionTime)
		if got := follower.texts(); !slices.Equal(got, want) {
			t.Errorf("the follower has applied %q, want %q", got, want)
		}
	})
}

// A delayed message with the first entry arrives while a node without a log installs a snapshot. The log stays empty, so
// that the entry behind the snapshot fits.
func TestFirstEntryArrivesDuringASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, list := newNetwork(t), members("n1", "-n2")
		n1, n2 := newServer(t, "n1"), newServer(t, "n2")
		n1.start(t, n, nil)
		n2.start(t, n, nil)
		to, message, content := n2.member(), n1.transport.appendHeader(1), strings.Repeat("a", 1<<20)
		req := raft.InstallSnapshotRequest{
			RPCHeader: message.RPCHeader, Term: 1, SnapshotVersion: 1, LastLogIndex: 9, LastLogTerm: 1, Size: int64(len(content)),
			Configuration: raft.EncodeConfiguration(list), ConfigurationIndex: 1,
		}
		n.Limit("n2", 1<<20)
		installed := make(chan error)
		go func() {
			installed <- n1.transport.InstallSnapshot(to.ID, to.Address, &req, new(raft.InstallSnapshotResponse), strings.NewReader(content))
		}()
		wait(300 * time.Millisecond)
		message.Entries = []*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: req.Configuration}}
		refusal := n1.transport.AppendEntries(to.ID, to.Address, &message, new(raft.AppendEntriesResponse))
		if err := <-installed; err != nil || refusal == nil || n2.lastIndex() != 0 {
			t.Errorf("snapshot: %v; entry: %v; the log ends with %d, want a refused entry and an empty log", err, refusal, n2.lastIndex())
		}
	})
}

// A follower has ended raft, as after a disk failure or a retirement. Its port stays open.
func TestFollowerWithoutRaftConfirmsNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, followers := startAll(t, "n1", "n2", "n3")
		leader.apply(t, "a")
		wait(time.Second)
		if err := followers[0].raft.Shutdown().Error(); err != nil {
			t.Fatal(err)
		}
		if term := leader.raft.CurrentTerm(); followers[0].transport.port.isInTerm(term) || !followers[1].transport.port.isInTerm(term) {
			t.Error("only the follower whose raft runs may confirm a read")
		}
		ended := followers[0].member()
		for range 50 {
			heartbeat := leader.transport.appendHeader(leader.raft.CurrentTerm())
			if err := leader.transport.AppendEntries(ended.ID, ended.Address, &heartbeat, new(raft.AppendEntriesResponse)); err == nil {
				t.Fatal("the follower has accepted a heartbeat")
			}
		}
	})
}
