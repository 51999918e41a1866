package session

import (
	"context"

	"github.com/grove-coordination/grove/core/internal/footprint"
	"github.com/grove-coordination/grove/sdk"
)

// gate is what a session asks about each request. The Core of a server implements it through core/internal/gate.Session,
// which describes the methods.
type gate interface {
	Pace(ctx context.Context, op *sdk.Op)
	JudgeEagerly(ctx context.Context, who []sdk.Identity, op *sdk.Op, pending footprint.Pending) Verdict
	Shortage(who []sdk.Identity, op *sdk.Op) *sdk.Rejection
	AuditRefusal(who []sdk.Identity, op *sdk.Op, refusal *sdk.Rejection)
}

// openGate is the gate of a session whose Core has none. It only asks Core.Judge.
type openGate struct{ s *Served }

// JudgeEagerly does not know what the verdict rests on. So every pending write makes a verdict with guards early.
func (g openGate) JudgeEagerly(ctx context.Context, who []sdk.Identity, op *sdk.Op, _ footprint.Pending) Verdict {
	g.s.mu.Lock()
	inFlight := g.s.waiting.count(proposed)
	g.s.mu.Unlock()
	verdict := g.s.core.Judge(ctx, g.s.info.ID, who, op)
	if len(verdict.Guards) > 0 && inFlight > 0 {
		return Verdict{Early: true}
	}
	return verdict
}

func (openGate) Pace(context.Context, *sdk.Op)                        {}
func (openGate) Shortage([]sdk.Identity, *sdk.Op) *sdk.Rejection      { return nil }
func (openGate) AuditRefusal([]sdk.Identity, *sdk.Op, *sdk.Rejection) {}

var _ sdk.Auditor = (*Served)(nil)

// AuditRefusal implements sdk.Auditor.
func (s *Served) AuditRefusal(op *sdk.Op, refusal sdk.Rejection) {
	s.gate.AuditRefusal(s.Identities(), op, &refusal)
}
