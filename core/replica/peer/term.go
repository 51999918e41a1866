package peer

import (
	"context"

	"github.com/hashicorp/raft"
)

// RaiseTerm makes the raft of this node enter a term, unless it is in a later one. It does so with the request of a
// candidate that has no log: raft stores the term, and refuses the vote.
func (t *Transport) RaiseTerm(ctx context.Context, term uint64) error {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(t.self), Addr: t.EncodePeer(t.self, t.LocalAddr())}
	replies := make(chan raft.RPCResponse, 1)
	select {
	case t.messages <- raft.RPC{Command: &raft.RequestVoteRequest{RPCHeader: header, Term: term}, RespChan: replies}:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case reply := <-replies:
		return reply.Error
	case <-ctx.Done():
		return ctx.Err()
	}
}
