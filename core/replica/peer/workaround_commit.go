package peer

import (
	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/planted"
)

// Workaround: a follower of raft commits up to the leader's commit index or the end of its own log. The paper (figure 2)
// says the last entry of the message: behind that, the follower may have entries of an earlier leader that this one has
// replaced. No issue of hashicorp/raft is known.
//
// Without this file a follower can apply a write that was never committed. Delete it when raft follows the paper.

// limitCommit lowers the commit index of a message to its last entry. Both the sender and the receiver call it.
func limitCommit(req *raft.AppendEntriesRequest) {
	if !planted.Is("commit-to-own-end") {
		req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	}
}
