package gate

import (
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// checkQuotas refuses a change of a quota that the writer may not make.
// The check precedes the log, so members of all releases apply the same records.
func (s *Session) checkQuotas(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	if op.Kind != sdk.OpMulti {
		return s.checkQuota(who, op, -1)
	}
	for i := range op.Ops {
		if refusal := s.checkQuota(who, &op.Ops[i], i); refusal != nil {
			return refusal
		}
	}
	return nil
}

func (s *Session) checkQuota(who []sdk.Identity, op *sdk.Op, index int) *sdk.Rejection {
	if !tree.ConcernsQuotas(op.Path) {
		return nil
	}
	hasSuper := s.cfg.HasSuper()
	if store.Get(s.cfg.Store, func(s *fsm.State) bool { return changesOthersQuota(s, who, op, hasSuper) }) {
		return &sdk.Rejection{Op: index, Code: sdk.CodeNoAuth}
	}
	return nil
}

// changesOthersQuota reports whether a write would change a quota that its client may not. The caller holds the state.
func changesOthersQuota(s *fsm.State, who []sdk.Identity, op *sdk.Op, hasSuper bool) bool {
	return !tree.MayChangeQuotas(s.Tree, who, op) || hasSuper && tree.BypassesSuperuser(s.Tree, who, op)
}
