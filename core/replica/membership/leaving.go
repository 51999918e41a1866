package membership

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/probe"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Raft sends nothing to a member that was removed, so its clients would lose their connections and the requests in flight.
// In ZooKeeper they see the new member list and have time to move. So the leader that has removed a member sends it the
// committed entries, and accepts its proposals, for Config.LeaveTime. The member counts for no majority meanwhile.

const (
	leavingPoll      = 2 * time.Millisecond  // how often the leader looks for new commits
	leavingHeartbeat = 50 * time.Millisecond // longest time between two messages
	leavingEntries   = 64                    // in one message
	leavingBytes     = 1 << 20               // a message takes no further entry once it has so much data

	removalNotices = 100 // that the leader sends at most, within removalTime
	removalTime    = time.Second
)

// leavers looks after the members that this node has removed as the leader.
type leavers struct {
	*local
	leaving sync.Map       // by id, the *cluster.Member of those for which IsLeaving is true
	running sync.WaitGroup // one goroutine for each removal. It ends with Node.Stop, or with the port if it waits for an answer
}

// IsLeaving reports, on the leader, whether it still accepts the proposals of a member that it has removed.
func (n *Node) IsLeaving(id string) bool {
	_, ok := n.leavers.leaving.Load(id)
	return ok
}

// markLeaving makes IsLeaving true for a member until the caller calls end.
func (l *leavers) markLeaving(m cluster.Member) (end func()) {
	if l.LeaveTime == 0 || m.ID == l.Self.ID {
		return func() {}
	}
	l.leaving.Store(m.ID, &m)
	return func() {
		l.leaving.CompareAndDelete(m.ID, &m) // a later removal of the same member has its own mark
		l.OnChange()
	}
}

// replicateToLeaving sends a removed member the committed entries after index, which it has. It ends after Config.LeaveTime,
// at the first failure, when the member is added again, or when the term is over.
func (l *leavers) replicateToLeaving(term uint64, m cluster.Member, index uint64) {
	began := time.Now()
	for sent := began; time.Since(began) < l.LeaveTime && sleep.For(l.ctx, leavingPoll); {
		entries, err := l.committedAfter(index)
		if _, isMember := l.find(m.ID); err != nil || isMember || l.raft.State() != raft.Leader || l.raft.CurrentTerm() != term {
			return
		}
		if len(entries) == 0 && time.Since(sent) < leavingHeartbeat {
			continue
		}
		if taken, err := l.Transport.SendCommitted(term, m.Server(), index, entries); !taken || err != nil {
			l.log.Debug("a removed member takes no more entries", "member", m, "error", err)
			return
		}
		probe.Count(probe.LeavingMember)
		index, sent = index+uint64(len(entries)), time.Now()
	}
}

// sendMissing sends a removed member one message with the committed entries behind its last one.
func (l *leavers) sendMissing(term uint64, m cluster.Member, last uint64) (taken bool) {
	var before raft.Log
	entries, err := l.committedAfter(last)
	if err != nil || len(entries) == 0 || l.Store.GetLog(last, &before) != nil || l.raft.CurrentTerm() != term {
		return false
	}
	taken, _, err = l.Transport.SendBehind(term, m.Server(), &before, entries)
	return taken && err == nil
}

// committedAfter reads the entries of one message.
func (l *leavers) committedAfter(index uint64) (entries []*raft.Log, err error) {
	last := min(l.raft.CommitIndex(), index+leavingEntries)
	for size := 0; index < last && size < leavingBytes; index++ {
		entry := new(raft.Log)
		if err := l.Store.GetLog(index+1, entry); err != nil {
			return nil, err
		}
		entries, size = append(entries, entry), size+len(entry.Data)
	}
	return entries, nil
}

// electNow has a voter begin an election, when this node was the leader and has removed itself. Without that the others
// would wait for a heartbeat timeout.
func (l *leavers) electNow(term uint64, successor cluster.Member) {
	if err := l.Transport.ElectNow(term, successor.Server()); err != nil {
		l.log.Debug("the next leader was not told to begin an election", "member", successor, "error", err)
	}
}

// notifyRemoved tells a removed member that its removal is committed; raft sends it nothing any more. For a second, the
// leader sends it the entries that it lacks. A member that does not answer gets no second notice.
func (l *leavers) notifyRemoved(term uint64, m cluster.Member, index uint64) (knows bool) {
	for range removalNotices {
		taken, last, err := l.Transport.SendBehind(term, m.Server(), &raft.Log{Index: index, Term: term}, nil)
		if taken || err != nil {
			return err == nil
		}
		if !l.sendMissing(term, m, last) && !sleep.For(l.ctx, removalTime/removalNotices) {
			return false
		}
	}
	return false
}
