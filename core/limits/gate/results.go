package gate

import (
	"context"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// ResultSize returns the bytes that a read needs for its result. The caller holds no lock.
func (s *Session) ResultSize(who []sdk.Identity, op *sdk.Op) int {
	state, lock := s.cfg.Store.Shared()
	lock.RLock()
	defer lock.RUnlock()
	return int(min(tree.ResultSize(state.Tree, s.id, who, op), s.MaxMemory()))
}

// ReserveResult waits until the budget has room for the result of a read, and returns the hold, which may be nil.
//
// A session that many requests share must not wait, because those behind the read may hold the memory. So a request with a
// meter reserves there, and a session without a client reserves nothing.
func (s *Session) ReserveResult(ctx context.Context, bytes int) (sdk.Hold, error) {
	if meter := budget.MeterOf(ctx); meter != nil || s.own {
		return nil, meter.Add(bytes)
	}
	hold := s.client.account.Hold()
	if err := hold.Reserve(ctx, sdk.ForWork, bytes); err != nil {
		return nil, err
	}
	return hold, nil
}
