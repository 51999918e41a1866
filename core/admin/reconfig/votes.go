package reconfig

import (
	"context"
	"errors"
	"time"

	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// voteInterval is how often the leader checks whether an invited member can get its vote.
const voteInterval = 200 * time.Millisecond

// GiveVotes gives a vote to each invited member that has the log, while this server leads and until ctx ends. It pauses
// during a hold, because that change would fail if the list changed.
func (s *Service) GiveVotes(ctx context.Context) {
	for sleep.For(ctx, sleep.ToNext(voteInterval)) {
		if s.cfg.Leadership.OwnTerm() != 0 && !s.cfg.held() {
			s.GiveVotesOnce(ctx)
		}
	}
}

// GiveVotesOnce checks each invited member once. It bases each vote on the list that it has read, so the log refuses a vote
// for a member that another server removes or demotes at the same time.
func (s *Service) GiveVotesOnce(ctx context.Context) {
	basedOn := s.cfg.Log.Status().MembersIndex // read first, so that it is never newer than the members
	for _, m := range store.Get(s.cfg.Store, func(state *fsm.State) []sdk.Member { return state.Roster.Invited() }) {
		index, err := s.cfg.Log.GiveVote(ctx, peer(m), basedOn)
		switch {
		case err == nil:
			basedOn = index
			s.cfg.Logger.Info("a new member has the log and votes", "member", m.ID)
		case errors.Is(err, membership.ErrChanged):
			return
		default:
			s.cfg.Logger.Debug("a member waits for its vote", "member", m.ID, "reason", err)
		}
	}
}
