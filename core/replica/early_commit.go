package replica

import (
	"runtime"
	"slices"

	"github.com/hashicorp/raft"
)

// In a cluster with one voter, an entry is committed when it is on the leader's disk. So raft's main goroutine applies a
// small entry right after the write. Raft commits it some hand-overs later, while the reply travels to the client, and the
// fsm then skips it.
//
// With two or three voters, an entry is committed when it is on the disks of the leader and one follower. The follower whose
// client waits finds that out by itself, see peer/stored_notices.go.

// maxEarlyCommit is the size of the largest entry that is committed early in either way. While a larger one is applied, raft
// should already write the next.
const maxEarlyCommit = 4 << 10

// afterAppend is called by raft's main goroutine when entries are on this node's disk, so the members cannot change
// meanwhile. It leaves an entry to raft while more records wait, because a shortcut for it would delay their write.
func (l *Log) afterAppend(entries []*raft.Log) {
	entry, p := entries[0], l.proposer.Load()
	if p == nil || entry.Type != raft.LogCommand || len(entry.Data) > maxEarlyCommit || p.hasQueued() || l.raft.State() != raft.Leader {
		return
	}
	switch origin := p.lastFollower(); {
	case areMajority(l.servers(), l.cfg.ID):
		if l.fsm.applyCommitted(entry, origin) {
			runtime.Gosched() // on one thread, the reply would otherwise wait until raft has finished with the entry
		}
	case origin != "" && areMajority(l.servers(), l.cfg.ID, origin):
		l.transport.AnnounceStored(entry, origin)
	}
}

// areMajority reports whether more than half of the voters have one of the ids.
func areMajority(members []raft.Server, ids ...string) bool {
	voters, named := 0, 0
	for _, m := range members {
		if m.Suffrage != raft.Voter {
			continue
		}
		if voters++; slices.Contains(ids, string(m.ID)) {
			named++
		}
	}
	return 2*named > voters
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
