package replica

import (
	"runtime"
	"slices"

	"github.com/hashicorp/raft"
)

// An entry of the leader's term is committed when it is on the disks of a majority. The goroutine that learns of the last of
// these writes applies a small entry itself: raft's main goroutine after the leader's own write, or the reader of an ack.
// Raft commits the entry some hand-overs later, while the reply travels to the client, and the fsm then skips it.
//
// With two or three voters, the follower whose client waits also finds that out by itself, see peer/stored_notices.go.

// maxEarlyCommit is the size of the largest entry that is committed early in either way. While a larger one is applied, raft
// should already write the next.
const maxEarlyCommit = 4 << 10

// storedEntry is an entry that this node has written to its disk as the leader.
type storedEntry struct {
	entry    *raft.Log
	members  []raft.Server // when it was written
	proposer *proposer
}

// afterAppend is called by raft's main goroutine when entries are on this node's disk, so the members cannot change
// meanwhile. It leaves an entry to raft while more records wait, because a shortcut for it would delay their write.
func (l *Log) afterAppend(entries []*raft.Log) {
	entry, p := entries[0], l.proposer.Load()
	if p == nil || entry.Type != raft.LogCommand || len(entry.Data) > maxEarlyCommit || p.hasQueued() || l.raft.State() != raft.Leader {
		l.stored.Store(nil)
		return
	}
	members := l.servers()
	l.stored.Store(&storedEntry{entry, members, p})
	if l.commitEarly() {
		runtime.Gosched() // on one thread, the reply would otherwise wait until raft has finished with the entry
	} else if origin := p.lastFollower(); origin != "" && areMajority(members, l.cfg.ID, origin) {
		l.transport.AnnounceStored(entry, origin)
	}
}

// commitEarly applies the stored entry if a majority has written it, and reports whether it has done so.
func (l *Log) commitEarly() bool {
	s := l.stored.Load()
	if s == nil || !areMajority(s.members, append(l.transport.Acknowledged(s.entry), l.cfg.ID)...) {
		return false
	}
	return l.stored.CompareAndSwap(s, nil) && !s.proposer.hasQueued() && l.fsm.applyCommitted(s.entry, s.proposer.lastFollower())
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
