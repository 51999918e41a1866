package reconfig

import (
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
)

// A hold keeps the steps of a change out of /zookeeper/config, so that clients see one change, as in ZooKeeper; see package
// fsm. Other changes wait while a hold is in force. If the server that began the hold dies, the leader ends it.

// holdTimeout limits a hold.
const holdTimeout = 10 * time.Second

// held reports whether a hold is in force.
func (c *Config) held() bool {
	return store.Get(c.Store, func(s *fsm.State) bool { return s.HeldUntil != 0 })
}

// EndExpiredHold proposes, on the leader, the end of a hold that has timed out.
func (s *Service) EndExpiredHold() {
	expired := store.Get(s.cfg.Store, func(state *fsm.State) bool {
		return state.HeldUntil != 0 && s.cfg.Store.SteadyNow() > state.HeldUntil
	})
	if term := s.cfg.Leadership.OwnTerm(); term != 0 && expired {
		_ = s.cfg.Proposer.TryInTerm(term, txn.Txn{Kind: txn.Hold}) // if it is lost, the next call tries again
	}
}

// beginHold begins a hold if the change will be quick; otherwise clients see every step. It waits until this server has
// applied the hold, because the steps reach the log by another way.
func (c *change) beginHold(ctx context.Context) {
	c.leader = c.Log.Status().Leader
	if slices.ContainsFunc(c.plan.Promote, c.waitsFor) || c.removesLeaderOrSelf() {
		return
	}
	if c.holds = c.Proposer.Propose(ctx, txn.Txn{Kind: txn.Hold, Timeout: holdTimeout.Milliseconds()}) == nil; c.holds {
		poll.Until(ctx, c.Scale.Of(applyTimeout), c.held)
	}
}

// cancelHold ends the hold of a change that has failed. After a success the client's write ends it.
func (c *change) cancelHold(ctx context.Context) {
	if c.holds {
		_ = c.Proposer.Propose(context.WithoutCancel(ctx), txn.Txn{Kind: txn.Hold}) // if it is lost, the leader ends the hold
	}
}
