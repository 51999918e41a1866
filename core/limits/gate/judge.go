package gate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/admit/compound"
	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// checks are the rules that a write must pass before the validators see it, in their order. Each returns nil or the
// refusal.
var checks = [...]func(*Session, []sdk.Identity, *sdk.Op) *sdk.Rejection{
	(*Session).checkReadOnly,
	(*Session).checkLevel,
	(*Session).checkSize,
	(*Session).checkKeyReads,
	(*Session).checkLarge,
	(*Session).checkRoom,
	(*Session).checkRoles,
	(*Session).checkSystemNodes,
	(*Session).checkQuotas,
	(*Session).checkLeases,
}

// JudgeEagerly decides whether a write enters the log. The earlier writes of the session may still be pending. It may take
// a while; the caller holds no lock.
func (s *Session) JudgeEagerly(ctx context.Context, who []sdk.Identity, op *sdk.Op, pending footprint.Pending) session.Verdict {
	for _, check := range checks {
		if refusal := check(s, who, op); refusal != nil {
			s.AuditRefusal(who, op, refusal)
			return session.Verdict{Refusal: refusal}
		}
	}
	stale, decided := s.judgeStaleLeases(ctx, who, op, pending)
	if decided {
		return stale
	}
	if op.Kind == sdk.OpReconfig {
		verdict, _ := s.cfg.Operators.Handle(ctx, s.operator(who, op), control.Decode(op.Members))
		return verdict // it has the error
	}
	admission := s.validators()
	if op.Kind == sdk.OpKeys { // checkRoom has seen one branch, and Apply may take the other
		if reason := s.cfg.Shortage(); reason != "" && mayGrow(op) {
			admission.NoRoom = func() *sdk.Rejection { return s.refuseForRoom(reason) }
		}
	}
	v := admission.Judge(ctx, s.id, who, op, pending)
	if v.Filled != nil {
		v.Refusal = s.checkFilled(who, v.Filled)
	}
	if v.Refusal != nil {
		s.AuditRefusal(who, op, v.Refusal)
	}
	if v.Refusal != nil || len(v.Guards) == 0 && !v.Early {
		s.cfg.Contention.Done(s.id)
	}
	return session.Verdict{
		Rules: v.Rules, Guards: s.withLeaseRoom(v.Guards, who, op), Refusal: v.Refusal, Early: v.Early,
		Filled: v.Filled, Warnings: v.Warnings, Warned: v.Warned,
	}
}

// AwaitAcknowledged waits until this member has applied all acknowledged writes. Like a proposed write, it waits through an
// outage for as long as the member keeps the client. After an error, the write fails.
func (s *Session) AwaitAcknowledged(ctx context.Context) error {
	const pause = 20 * time.Millisecond
	err := s.cfg.Sync(ctx)
	for err != nil && sleep.For(ctx, pause) {
		err = s.cfg.Sync(ctx)
	}
	if err != nil {
		s.cfg.Contention.Done(s.id)
	}
	return err
}

// checkFilled repeats the checks that depend on the size, for a write with its defaults.
func (s *Session) checkFilled(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	if refusal := cmp.Or(s.checkSize(who, op), s.checkLarge(who, op)); refusal != nil {
		refusal.Reason += fmt.Sprintf(", and with the defaults of its rules it has %d", op.Size())
		return refusal
	}
	return s.checkRoom(who, op)
}

// Judge implements session.Writer.
func (s *Session) Judge(ctx context.Context, _ int64, who []sdk.Identity, op *sdk.Op) session.Verdict {
	return s.JudgeEagerly(ctx, who, op, nil)
}

// JudgeLater implements session.Writer.
func (s *Session) JudgeLater(op *sdk.Op) bool {
	return op.Kind == sdk.OpReconfig || !s.readOnly &&
		(s.cfg.Validators.Slow(op) || s.waitsForReader(op) || s.cfg.Contention.Holds(op) || s.validators().Judged(op))
}

// Pace waits until a slow reader of the feed has room for a write, and until the write has its turn at a contended node.
// JudgeLater has moved the write off its connection, so that pings are still answered.
func (s *Session) Pace(ctx context.Context, op *sdk.Op) {
	if s.waitsForReader(op) {
		s.cfg.Backpressure.Wait(ctx, op)
	}
	s.cfg.Contention.Wait(ctx, s.id, op)
}

func (s *Session) validators() compound.Admission {
	return compound.Admission{Door: s.cfg.Validators, Store: s.cfg.Store, Large: s.cfg.LargeDeletes}
}

// checkReadOnly refuses the writes of a session that can only read. It lets the operators' requests pass that need no
// leader: those of a migration, during which all sessions are read-only, and those about frontends and accounts. Only this
// server knows the session, so closeSession succeeds without the log.
func (s *Session) checkReadOnly(_ []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	if !s.readOnly {
		return nil
	}
	refusal := &sdk.Rejection{Op: -1, Code: sdk.CodeNotReadOnly, Reason: "this member has no leader, and this session can only read"}
	switch op.Kind {
	case sdk.OpCloseSession:
		refusal.Code = sdk.OK
	case sdk.OpReconfig:
		switch control.Decode(op.Members).(type) {
		case control.MigrationRequest, control.FrontendRequest, control.AccessRequest:
			return nil
		}
	}
	return refusal
}

// checkSize refuses a write that is larger than its frontend may send.
func (s *Session) checkSize(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	limit, size := s.client.MaxWrite(), op.Size()
	if limit == 0 || size <= limit ||
		size <= ownWrite && slices.ContainsFunc(who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeFrontend }) {
		return nil
	}
	return s.client.frontend.refuseLarge()
}

// checkRoom refuses a write that adds data while disk space or memory is short. Deletes and compactions end a shortage.
func (s *Session) checkRoom(_ []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	if !mayGrow(op) || op.Kind == sdk.OpReconfig { // the controller decides about an operator's request
		return nil
	}
	if reason := s.cfg.Shortage(); reason != "" && store.Get(s.cfg.Store, func(state *fsm.State) bool { return grows(state, op) }) {
		return s.refuseForRoom(reason)
	}
	return nil
}

func (s *Session) refuseForRoom(reason string) *sdk.Rejection {
	s.client.frontend.limited[noRoom].Add(1)
	return &sdk.Rejection{Op: -1, Code: sdk.CodeSystemError, Reason: reason}
}

// mayGrow reports whether a write may add data in some state.
func mayGrow(op *sdk.Op) bool {
	return op.Kind.Info().Grows || op.Kind == sdk.OpKeys && keys.MayPut(op.Keys) ||
		slices.ContainsFunc(op.Ops, func(part sdk.Op) bool { return part.Kind.Info().Grows })
}

// grows reports whether a write may add data now. The caller holds the state.
func grows(state *fsm.State, op *sdk.Op) bool {
	if op.Kind == sdk.OpKeys {
		return keys.HasPut(state.KeyWrites(op))
	}
	return op.Kind.Info().Grows && !tree.MakesRoom(state.Tree, op) ||
		slices.ContainsFunc(op.Ops, func(part sdk.Op) bool { return grows(state, &part) })
}

// Shortage checks the room again, for an admitted write that has waited for the log.
func (s *Session) Shortage(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	refusal := s.checkRoom(who, op)
	if refusal != nil {
		s.AuditRefusal(who, op, refusal)
	}
	return refusal
}

// AuditRefusal reports a write or an operator's request that does not reach the log.
func (s *Session) AuditRefusal(who []sdk.Identity, op *sdk.Op, refusal *sdk.Rejection) {
	if op.Kind != sdk.OpReconfig {
		s.cfg.Audit(s.id, s.plugin, who, op, refusal)
		return
	}
	var why error = refusal.Code
	if refusal.Reason != "" {
		why = fmt.Errorf("%w: %s", why, refusal.Reason)
	}
	s.cfg.Operators.Refuse(s.operator(who, op), control.Decode(cmp.Or(op.Members, new(sdk.Reshape))), why)
}
