package replica

import (
	"runtime"
	"slices"

	"github.com/hashicorp/raft"
)

// In a cluster with one voter, an entry is committed when it is on the leader's disk. So raft's main goroutine applies a
// small entry right after the write. Raft commits it some hand-overs later, while the reply travels to the client, and the
// fsm then skips it.

// maxEarlyCommit is the size of the largest entry that the leader applies early. While it applies a larger one, raft should
// already write the next.
const maxEarlyCommit = 4 << 10

// commitEarly is called by raft's main goroutine when entries are on this node's disk, so the members cannot change
// meanwhile. It leaves an entry to raft while more records wait, because applying it here would delay their write.
func (l *Log) commitEarly(entries []*raft.Log) {
	entry, p := entries[0], l.proposer.Load()
	if p == nil || entry.Type != raft.LogCommand || len(entry.Data) > maxEarlyCommit || p.hasQueued() || !l.isOnlyVoter() {
		return
	}
	if l.fsm.applyCommitted(entry, p.lastFollower()) {
		runtime.Gosched() // on one thread, the reply would otherwise wait until raft has finished with the entry
	}
}

// isOnlyVoter reports whether this node leads, and no other member has a vote.
func (l *Log) isOnlyVoter() bool {
	return l.raft.State() == raft.Leader && !slices.ContainsFunc(l.servers(), func(s raft.Server) bool {
		return s.Suffrage == raft.Voter && string(s.ID) != l.cfg.ID
	})
}

// applyCommitted announces and applies a committed entry of this leader, if it is the next one and the fsm is idle. origin
// is the member whose client waits for the entry, or "".
func (f *fsm) applyCommitted(entry *raft.Log, origin string) bool {
	if !f.halt.mu.TryLock() {
		return false
	}
	defer f.halt.mu.Unlock()
	if !f.mayApplyEarly() || entry.Index != f.halt.newest()+1 {
		return false
	}
	f.early.applying.Store(true) // as in ApplyBatch
	defer f.early.applying.Store(false)
	f.transport.AnnounceCommit(entry.Term, entry.Index, origin)
	f.applyAhead([]*raft.Log{entry})
	return true
}
