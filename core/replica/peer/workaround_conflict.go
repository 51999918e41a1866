package peer

import "github.com/hashicorp/raft"

// Workaround: a leader sends no snapshot to a follower whose log is longer than the snapshot (workaround_snapshot.go). But
// if the follower has an entry of another term where the snapshot ends, the rest of its log was never committed, and it
// needs the snapshot. Raft's refusal does not tell the two cases apart, so the transport refuses first, and leaves that
// rest out of the length that it reports. See also disk/workaround_dropped.go.
//
// Without it such a follower gets no entries until the leader's next snapshot. Delete this file with workaround_snapshot.go.

// refuseConflict returns the reply to a leader that asks for an entry which this node has in another term. For every other
// message it returns nil.
func (l *local) refuseConflict(req *raft.AppendEntriesRequest) *raft.AppendEntriesResponse {
	if len(req.Entries) > 0 || req.LeaderCommitIndex > 0 || req.PrevLogEntry == 0 {
		return nil
	}
	if term := l.termAt(req.PrevLogEntry); term == 0 || term == req.PrevLogTerm {
		return nil
	}
	return &raft.AppendEntriesResponse{Term: l.CurrentTerm(), LastLog: req.PrevLogEntry - 1, NoRetryBackoff: true}
}
