package gate

import (
	"context"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
)

// judgeStaleLeases refuses a write that renews a lease from before a restore, or attaches a node to it. It reports false for
// any other write. Leases become stale before a member serves, so Apply need not repeat the check.
//
// The client may have revoked the lease, and granted it again with the same id. So a put waits for earlier writes. A renewal
// does not: all holders send one at once, and they would delay the renewals of valid leases.
func (s *Session) judgeStaleLeases(ctx context.Context, who []sdk.Identity, op *sdk.Op, pending footprint.Pending) (session.Verdict, bool) {
	refusal := s.checkStaleLeases(op)
	if refusal != nil && op.Kind != sdk.OpRenewLease {
		if pending != nil && pending.Changes(footprint.Key{Aspect: footprint.Anything}) {
			return session.Verdict{Early: true}, true
		}
		_ = s.cfg.Sync(ctx) // after an error, the state of this member decides
		refusal = s.checkStaleLeases(op)
	}
	if refusal != nil {
		s.AuditRefusal(who, op, refusal)
	}
	return session.Verdict{Refusal: refusal}, refusal != nil
}

// checkStaleLeases returns a refusal without a reason, so that each frontend answers as for a lease that has ended.
func (s *Session) checkStaleLeases(op *sdk.Op) *sdk.Rejection {
	if s.usesStaleLease(op) {
		return &sdk.Rejection{Op: -1, Code: sdk.CodeNoLease}
	}
	for i := range op.Ops {
		if s.usesStaleLease(&op.Ops[i]) {
			return &sdk.Rejection{Op: i, Code: sdk.CodeNoLease}
		}
	}
	return nil
}

// usesStaleLease looks at both branches of a transaction on keys, because etcd's locks put their key only if it is missing.
func (s *Session) usesStaleLease(op *sdk.Op) bool {
	switch op.Kind {
	case sdk.OpRenewLease, sdk.OpPut:
		return s.isStaleLease(op.Lease)
	case sdk.OpKeys:
		for step := range op.Keys.Steps {
			if step.Kind == sdk.KeyPut && s.isStaleLease(step.Lease) {
				return true
			}
		}
	}
	return false
}

func (s *Session) isStaleLease(id int64) bool {
	return id > 0 && store.Get(s.cfg.Store, func(state *fsm.State) bool { return state.IsStaleLease(id) })
}
