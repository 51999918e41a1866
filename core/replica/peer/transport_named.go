package peer

import (
	"io"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// namedTransport sends raft's messages on named connections. Every message of this node goes through it.
//
// raft.NetworkTransport pools its connections by address, and tells raftStreams.Dial nothing but the address. So it gets an
// address that has the id of the receiver too.
type namedTransport struct{ inner *raft.NetworkTransport }

// idSeparator separates an address from an id. No address contains it.
const idSeparator = " "

// withID adds the id of a member to its address.
func withID(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	return addr + idSeparator + raft.ServerAddress(id)
}

// splitID is the reverse of withID. A plain address gives a member without an id.
func splitID(target raft.ServerAddress) cluster.Member {
	addr, id, _ := strings.Cut(string(target), idSeparator)
	return cluster.Member{ID: id, Addr: addr}
}

func (n namedTransport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	return n.inner.AppendEntries(id, withID(id, to), inPieces(req), resp)
}

func (n namedTransport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	return n.inner.AppendEntriesPipeline(id, withID(id, to))
}

func (n namedTransport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return n.inner.RequestVote(id, withID(id, to), req, resp)
}

func (n namedTransport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return n.inner.RequestPreVote(id, withID(id, to), req, resp)
}

func (n namedTransport) InstallSnapshot(
	id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	return n.inner.InstallSnapshot(id, withID(id, to), req, resp, data)
}

func (n namedTransport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return n.inner.TimeoutNow(id, withID(id, to), req, resp)
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.named.TimeoutNow(id, to, req, resp)
}
