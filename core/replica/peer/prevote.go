package peer

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// RequestPreVote implements raft.WithPreVote. After a refusal, it pauses and asks once more.
//
// A follower refuses until it has given up its leader, so it refuses the first candidate. If that candidate has the
// longer log, the later candidates fail too, and raft would wait for an election timeout.
//
// Followers campaign at most a quarter of a heartbeat timeout apart, and the pause has a quarter for each voter of a
// majority. So the candidate that completes a majority wins first, if it can. Raft then ignores the second reply.
//
// Raft also grants a pre-vote for its present term. A voter that has begun that term during the pause, on a slow disk, would
// thus start a second candidate, and the two would split the votes. So the second request names the term before.
func (t *Transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	err := t.sendPreVote(id, to, req, resp)
	l := t.local.Load()
	if err != nil || resp.Granted || resp.Term > req.Term || l == nil {
		return err
	}
	majority := len(l.voters())/2 + 1
	if !sleep.For(t.ctx, time.Duration(majority)*l.ReloadableConfig().HeartbeatTimeout/4) {
		return nil
	}
	*resp = raft.RequestPreVoteResponse{}
	again := *req
	again.Term--
	return t.sendPreVote(id, to, &again, resp)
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
