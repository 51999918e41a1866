package peer

import "github.com/hashicorp/raft"

// Workaround: a server of hashicorp/raft gives no vote to a candidate that is not in its own member list (since pull
// request 526 of hashicorp/raft). Raft's safety does not need that check (Ongaro's thesis, 4.1), and it can leave a
// cluster without a leader although a majority is up: the leader gives n4 a vote and dies; n4 has the longest log and
// needs the vote of n3; n3 has not received the new member list and refuses, forever.
//
// Without it such a cluster needs an operator. Delete this file when raft grants a vote by the log alone. The check needs
// the id of the candidate, so the id is left out. For pre-votes, see workaround_prevote.go.

// RequestVote implements raft.Transport. The request has no id, as in older versions of raft's protocol.
//
// Raft tells candidates apart by their addresses alone, and two members may have had the same one
// within a term. So the address has the id of the candidate behind it.
func (t *Transport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	anonymous := *req
	anonymous.ID, anonymous.Addr = nil, []byte(withID(t.self, raft.ServerAddress(req.Addr)))
	return t.named.RequestVote(id, to, &anonymous, resp)
}

// DecodePeer implements raft.Transport. It removes the id that RequestVote adds to an address.
func (t *Transport) DecodePeer(encoded []byte) raft.ServerAddress {
	return raft.ServerAddress(splitID(raft.ServerAddress(encoded)).Addr)
}
