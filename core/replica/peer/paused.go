package peer

import (
	"errors"

	"github.com/hashicorp/raft"
)

// A paused node answers every AppendEntries message with an error, heartbeats too. So a leader of any release does not count
// on it, sends it no snapshot, and continues at once when a heartbeat succeeds again (workaround_backoff.go). Raft still
// gets the heartbeats, so the node knows the leader and begins no election.

var errPaused = errors.New("it has paused for lack of disk space or memory")

// refuseWhilePaused answers a message of a leader if this node is paused, and reports whether it has.
func (t *Transport) refuseWhilePaused(message raft.RPC, req *raft.AppendEntriesRequest) bool {
	if !t.ownCondition().Paused {
		return false
	}
	if isHeartbeat(req) {
		t.copyToRaft(req)
	}
	message.Respond(new(raft.AppendEntriesResponse), errPaused)
	return true
}
