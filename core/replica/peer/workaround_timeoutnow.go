package peer

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// Workaround: the message with which a leader hands over its leadership has no term, and hashicorp/raft obeys it whenever it
// arrives. The election that follows skips the pre-vote, and members vote although they have a leader.
//
// Without it a delayed message deposes a working leader, and can make an observer or a removed member the leader. No issue
// of hashicorp/raft is known. Delete this file when raft checks the sender and its own vote.

// mayElectNow returns nil if this node may begin an election at the request of another one.
func (l *local) mayElectNow(self raft.ServerID, req *raft.TimeoutNowRequest) error {
	switch _, leader := l.LeaderWithID(); {
	case !l.isVoter(self):
		return errors.New("a node without a vote does not take the leadership")
	case l.State() != raft.Follower:
		return errors.New("the node already leads, or is a candidate")
	case leader != "" && leader != raft.ServerID(req.ID):
		return fmt.Errorf("the node follows %s, and not %s", leader, req.ID)
	}
	return nil
}
