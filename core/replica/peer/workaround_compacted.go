package peer

import "github.com/hashicorp/raft"

// Workaround: a follower of hashicorp/raft refuses a message if it cannot read the entry before it, even when its snapshot
// contains that entry. After an installed snapshot, one lost reply is enough: the leader resends the entries that follow the
// snapshot, the follower refuses them, and the leader goes further and further back. The follower also refuses them when its
// deleted log ended at the snapshot's index in another term, because raft still remembers that entry (hashicorp/raft, issue
// 697).
//
// Without it such a follower gets no entries until the leader's next snapshot. If the majority needs the follower, that
// snapshot never comes. Delete this file when raft accepts messages that begin inside its snapshot.

// skipCompacted returns the message without the part that this node has only in a snapshot. That part is committed, so every
// leader whose term raft accepts has the same entries there, and raft need not compare them.
func (l *local) skipCompacted(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	compacted := l.AppliedIndex()
	first, err := l.log.FirstIndex()
	if first > 0 {
		compacted = min(compacted, first-1)
	}
	if err != nil || compacted == 0 || req.PrevLogEntry > compacted || isHeartbeat(req) {
		return req
	}
	rest := *req
	rest.PrevLogEntry, rest.PrevLogTerm = 0, 0
	for len(rest.Entries) > 0 && rest.Entries[0].Index <= compacted {
		rest.Entries = rest.Entries[1:]
	}
	if len(rest.Entries) == 0 {
		rest.LeaderCommitIndex = 0 // the message says nothing about the entries in the log
	}
	return &rest
}
