package replica

import "github.com/hashicorp/raft"

// Workaround: raft records a vote by the address of the candidate, and grants it again in the same term to any candidate
// with that address. After two members have swapped their addresses, both could get the vote, and both could lead in that
// term. No issue of hashicorp/raft is known.
//
// A candidate asks only once in a term, so this node never needs to grant a vote again. Delete this file when raft records
// the id of the candidate. See also peer/workaround_votes.go.

// lastVoteKey is the key under which raft stores the candidate.
const lastVoteKey = "LastVoteCand"

// singleVotes hides from raft for whom this node has voted. Raft then refuses every further request of that term.
type singleVotes struct{ raft.StableStore }

// Get implements raft.StableStore.
func (s singleVotes) Get(key []byte) ([]byte, error) {
	if string(key) == lastVoteKey {
		return []byte{}, nil // nil would mean that there was no vote
	}
	return s.StableStore.Get(key)
}
