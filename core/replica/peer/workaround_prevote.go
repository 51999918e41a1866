package peer

import "github.com/hashicorp/raft"

// Workaround: hashicorp/raft grants a pre-vote only to a voter in its own member list, which can be out of date.
// For example, n1 promotes n2 and n3 to voters and fails. n3 has neither entry, and n2 needs the pre-vote of n3.
//
// Without it such a cluster has no leader although a majority is up. Delete this file when raft grants a pre-vote by the log
// alone.

// nameKnownVoter replaces the candidate's id by that of a voter. Raft uses the id only to look it up in the member list.
func (l *local) nameKnownVoter(req *raft.RequestPreVoteRequest) {
	if voters := l.voters(); len(voters) > 0 {
		req.ID = []byte(voters[0].ID)
	}
}
