package replica

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/membership"
)

// Workaround: raft.LeadershipTransfer picks the voter to which the leader has sent most of the log. That can be a voter that
// is down, or one that has halted. No issue of hashicorp/raft is known.
//
// Without it a cluster has no leader for an election timeout after a leader was stopped while another voter was down. Delete
// this file when raft asks a voter whether it runs before it transfers the leadership.

// answerTime is how long a voter may take to answer before the leadership is transferred to another one.
const answerTime = 300 * time.Millisecond

var errNoSuccessor = errors.New("no other voter answers and applies entries")

// HandOver transfers the leadership to a voter that answers and has the log. If it does not take it, the next one gets it.
func (l *Log) HandOver(ctx context.Context) error { return l.raft.handOver(ctx, l.members) }

func (r *raftNode) handOver(ctx context.Context, members *membership.Node) error {
	err := errNoSuccessor
	for _, m := range members.Successors(ctx, r.scale.Of(answerTime)) {
		to := m.Server()
		if err = r.LeadershipTransferToServer(to.ID, to.Address).Error(); err == nil || r.State() != raft.Leader {
			return nil
		}
	}
	return err
}
