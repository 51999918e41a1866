package peer

import (
	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// RequestPreVote implements raft.WithPreVote. After a refusal, it asks once more half a heartbeat timeout later.
//
// A follower refuses until it has given up its leader, so it refuses the first candidate. If that candidate has the
// longer log, the later candidates fail too, and raft would wait for an election timeout. The pause lets a later candidate
// that can win finish its election first. Raft then ignores the second reply.
func (t *Transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	err := t.sendPreVote(id, to, req, resp)
	l := t.local.Load()
	if err != nil || resp.Granted || resp.Term > req.Term || l == nil {
		return err
	}
	if !sleep.For(t.ctx, l.ReloadableConfig().HeartbeatTimeout/2) {
		return nil
	}
	*resp = raft.RequestPreVoteResponse{}
	return t.sendPreVote(id, to, req, resp)
}

// sendPreVote asks for a pre-vote, unless this node must not lead.
func (t *Transport) sendPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if t.ownCondition().Silent {
		return errSilent
	}
	if t.local.Load().hasLostEntries() {
		return errLostEntries
	}
	return t.named.RequestPreVote(id, to, req, resp)
}
