package gate

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/core/limits/scheduler"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// maxReleases is how many releases of locks a session may have in flight without a turn. It could repeat one release.
	maxReleases = 16
	// maxBacklog is how many bytes a session may hold behind a write that waits for its turn, besides one more write.
	maxBacklog = 64 << 10
)

// TryTurn takes the turn of a write, or reports that the write has to wait for it. The caller calls end, unless
// it is nil, when the write has left the log or will not enter it. It holds no lock now.
func (s *Session) TryTurn(who []sdk.Identity, op *sdk.Op) (end func(applied bool), waits bool) {
	charges, end := s.charges(who, op)
	if len(charges) == 0 {
		return end, false
	}
	if len(charges) == 1 {
		if turn := s.cfg.Scheduler.Try(s.bill(charges[0])); turn != nil {
			s.throttled.Store(false)
			return turn.End, false
		}
	}
	s.throttled.Store(true)
	return nil, true
}

// AwaitTurn waits for the turn of a write in each space that it touches, or until ctx ends. The result is that of TryTurn.
//
// A write must not count as in flight while it waits for something else, or it would hold up its whole space. So it gives
// up its turn at once, and only pays for it, if another space or a slow validator comes next.
func (s *Session) AwaitTurn(ctx context.Context, who []sdk.Identity, op *sdk.Op) (end func(applied bool)) {
	charges, end := s.charges(who, op)
	for i, c := range charges {
		turn := s.cfg.Scheduler.Try(s.bill(c))
		if turn == nil {
			s.throttled.Store(true)
			turn = s.cfg.Scheduler.Await(ctx, s.bill(c))
			if turn == nil {
				return nil
			}
			s.countWait(c)
		}
		if i == len(charges)-1 && !s.cfg.Validators.Slow(op) {
			return turn.End
		}
		turn.End(false)
	}
	return end
}

// countWait counts a write that has waited for its turn.
func (s *Session) countWait(c charge) {
	if c.party == pipelines {
		s.client.frontend.limited[tooFast].Add(1)
	} else {
		s.cfg.Use.throttle(c.party)
	}
}

// bill returns a charge of this session in the form of the scheduler.
func (s *Session) bill(c charge) scheduler.Charge {
	return scheduler.Charge{Party: c.party.Name, Weight: c.party.Weight, Cost: c.cost, Seat: &s.seat, Pipelined: s.pipelines.Load()}
}

// charges returns the parties for whose turn a write has to wait. The one that pays most comes last. For the release of a
// lock it returns a function instead, like that of TryTurn. Unless spaces compete, only pipelines pay.
func (s *Session) charges(who []sdk.Identity, op *sdk.Op) (charges []charge, end func(applied bool)) {
	bySpace := s.cfg.Scheduler.SpacesCompete()
	if !bySpace && !(s.cfg.Scheduler.PipelinesYield() && s.pipelines.Load()) || isFree(op.Kind) {
		return nil, nil
	}
	state, lock := s.cfg.Store.Shared()
	lock.RLock()
	defer lock.RUnlock()
	if s.releases.Load() < maxReleases && releasesLock(state, s.id, who, op) {
		s.releases.Add(1)
		return nil, func(bool) { s.releases.Add(-1) }
	}
	charges = appendCharges(nil, state, who, op, false)
	if !bySpace {
		for _, c := range charges[1:] {
			charges[0].cost += c.cost
		}
		charges[0].party = pipelines
		return charges[:1], nil
	}
	if isBystander(op, charges[0]) {
		charges[0].party = bystanders
	}
	slices.SortFunc(charges, func(a, b charge) int { return a.cost - b.cost })
	return charges, nil
}

// waitsForReader reports whether a write has to wait for a slow reader of the feed. A space that has written little beside
// the others has not made the reader fall behind, and does not wait.
func (s *Session) waitsForReader(op *sdk.Op) bool {
	return s.cfg.Backpressure.Holds(op) && !(s.cfg.Scheduler.SpacesCompete() && store.Get(s.cfg.Store, func(state *fsm.State) bool {
		return s.cfg.Use.areLight(appendCharges(nil, state, nil, op, true))
	}))
}

// hasBacklog reports whether a session whose writes wait for their turns holds enough of them. The rest stays with its
// client, and out of the budget that all spaces share.
func (s *Session) hasBacklog(bytes int) bool {
	return bytes >= maxBacklog && s.throttled.Load() && s.cfg.Scheduler.Active()
}
