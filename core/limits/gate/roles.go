package gate

import (
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// checkRoles refuses a write that roles or the limit of a token forbid, before a validator or another check can answer and
// so tell about the nodes. Apply decides alone if nothing else looks at the write. That depends only on whether the cluster
// has any rule, because the paths of a team's rules are secret too.
func (s *Session) checkRoles(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	parts := op.Ops
	if op.Kind != sdk.OpMulti {
		parts = []sdk.Op{*op}
	}
	_, judged := s.cfg.Validators.Version()
	for i := 0; i < len(parts) && !judged; i++ {
		judged = isServersOwn(parts[i].Path)
	}
	if !judged {
		return nil
	}
	return store.Get(s.cfg.Store, func(state *fsm.State) *sdk.Rejection {
		for i := 0; i < len(parts) && state.Accounts.Version() > 0; i++ {
			if !tree.RolesRefuse(state.Accounts, who, &parts[i]) {
				continue
			}
			rejection := &sdk.Rejection{Op: i, Code: sdk.CodeNoAuth}
			if why := state.Accounts.Explain(state.Tree, who, &parts[i], nil, sdk.CodeNoAuth); why != nil {
				rejection.Reason = why.Reason
			}
			return rejection
		}
		return nil
	})
}

// checkKeyReads refuses a transaction on keys that reads what the client may not read. The later checks and the validators
// evaluate the comparisons, so their answers would tell about the keys.
func (s *Session) checkKeyReads(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	if op.Kind != sdk.OpKeys {
		return nil
	}
	return store.Get(s.cfg.Store, func(state *fsm.State) *sdk.Rejection { return fsm.RefuseKeyReads(state, who, op) })
}
