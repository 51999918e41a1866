package replica

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// Workaround: raft.LeadershipTransfer picks the voter to which the leader has sent most of the log. That can be a voter that
// is down, or one that has halted. No issue of hashicorp/raft is known.
//
// Without it a cluster has no leader for an election timeout after a leader was stopped while another voter was down. Delete
// this file when raft asks a voter whether it runs before it transfers the leadership, and survives a broken connection.

// answerTime is how long a voter may take to answer before the leadership is transferred to another one.
const answerTime = 300 * time.Millisecond

var errNoSuccessor = errors.New("no other voter answers and applies entries")

// HandOver transfers the leadership to a voter that answers and has the log. If it does not take it, the next one gets it.
func (l *Log) HandOver(ctx context.Context) error { return l.raft.handOver(ctx, l.members) }

func (r *raftNode) handOver(ctx context.Context, members *membership.Node) error {
	err := errNoSuccessor
	for _, m := range members.Successors(ctx, r.scale.Of(answerTime)) {
		if err = r.transferTo(ctx, m.Server()); err == nil || r.State() != raft.Leader {
			return nil
		}
	}
	return err
}

// transferAttempts limits how often transferTo asks raft.
const transferAttempts = 3

// transferTo transfers the leadership to a voter. Raft gives up when its pipeline or its connection to the voter ends,
// although it replaces both at once. So transferTo repeats a transfer that has failed quickly.
func (r *raftNode) transferTo(ctx context.Context, to raft.Server) error {
	began := time.Now()
	for attempt := 1; ; attempt++ {
		if r.State() == raft.Shutdown { // raft may still accept the transfer, and would never complete it
			return raft.ErrRaftShutdown
		}
		err := r.LeadershipTransferToServer(to.ID, to.Address).Error()
		mayRepeat := attempt < transferAttempts && time.Since(began) < r.scale.Of(answerTime) && r.State() == raft.Leader
		if err == nil || !mayRepeat || !sleep.For(ctx, retryLead) {
			return err
		}
	}
}
