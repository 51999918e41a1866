package membership

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/internal/probe"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// Raft sends nothing to a member that was removed, so its clients would lose their connections and the requests in flight.
// In ZooKeeper they see the new member list and have time to move. So the leader that has removed a member sends it the
// committed entries, and accepts its proposals, for Config.LeaveTime. The member counts for no majority meanwhile.

const (
	leavingPoll      = 2 * time.Millisecond  // how often the leader looks for new commits
	leavingHeartbeat = 50 * time.Millisecond // longest time between two messages
	leavingEntries   = 64                    // in one message
	leavingBytes     = 1 << 20               // a message takes no further entry once it has so much data
)

// IsLeaving reports, on the leader, whether it still accepts the proposals of a member that it has removed.
func (n *Node) IsLeaving(id string) bool {
	_, ok := n.leaving.Load(id)
	return ok
}

// markLeaving makes IsLeaving true for a member until the caller calls end.
func (n *Node) markLeaving(m cluster.Member) (end func()) {
	if n.LeaveTime == 0 || m.ID == n.Self.ID {
		return func() {}
	}
	n.leaving.Store(m.ID, &m)
	return func() {
		n.leaving.CompareAndDelete(m.ID, &m) // a later removal of the same member has its own mark
		n.OnChange()
	}
}

// replicateToLeaving sends a removed member the committed entries after index, which it has. It ends after Config.LeaveTime,
// at the first failure, when the member is added again, or when the term is over.
func (n *Node) replicateToLeaving(term uint64, m cluster.Member, index uint64) {
	began := time.Now()
	for sent := began; time.Since(began) < n.LeaveTime && peer.Sleep(n.ctx, leavingPoll); {
		entries, err := n.committedAfter(index)
		if _, isMember := n.find(m.ID); err != nil || isMember || n.raft.State() != raft.Leader || n.raft.CurrentTerm() != term {
			return
		}
		if len(entries) == 0 && time.Since(sent) < leavingHeartbeat {
			continue
		}
		if taken, err := n.Transport.SendCommitted(term, m.Server(), index, entries); !taken || err != nil {
			n.log.Debug("a removed member takes no more entries", "member", m, "error", err)
			return
		}
		probe.Count(probe.LeavingMember)
		index, sent = index+uint64(len(entries)), time.Now()
	}
}

// sendMissing sends a removed member one message with the committed entries behind its last one.
func (n *Node) sendMissing(term uint64, m cluster.Member, last uint64) (taken bool) {
	var before raft.Log
	entries, err := n.committedAfter(last)
	if err != nil || len(entries) == 0 || n.Store.GetLog(last, &before) != nil || n.raft.CurrentTerm() != term {
		return false
	}
	taken, _, err = n.Transport.SendBehind(term, m.Server(), &before, entries)
	return taken && err == nil
}

// committedAfter reads the entries of one message.
func (n *Node) committedAfter(index uint64) (entries []*raft.Log, err error) {
	last := min(n.raft.CommitIndex(), index+leavingEntries)
	for size := 0; index < last && size < leavingBytes; index++ {
		entry := new(raft.Log)
		if err := n.Store.GetLog(index+1, entry); err != nil {
			return nil, err
		}
		entries, size = append(entries, entry), size+len(entry.Data)
	}
	return entries, nil
}
