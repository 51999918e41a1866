package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// ErrNoVoter is returned by HandOverTo for an observer or a stranger.
var ErrNoVoter = errors.New("no voter has this id")

// HandOverTo transfers the leadership to a voter. It first asks whether that one can lead, because raft takes no writes
// while it tries.
func (l *Log) HandOverTo(ctx context.Context, id string) error {
	isVoter := func(m cluster.Member) bool { return m.ID == id && !m.Observer }
	if !slices.ContainsFunc(l.members.Members(), isVoter) {
		return fmt.Errorf("%q: %w", id, ErrNoVoter)
	}
	successors := l.members.Successors(ctx, l.raft.scale.Of(answerTime)) // writes wait this long if another voter is silent
	if !slices.ContainsFunc(successors, isVoter) {
		successors = l.members.Successors(ctx, hangTimeout)
	}
	i := slices.IndexFunc(successors, isVoter)
	if i < 0 {
		return fmt.Errorf("%s does not answer, or applies no entries", id)
	}
	to := successors[i].Server()
	return l.raft.LeadershipTransferToServer(to.ID, to.Address).Error()
}
