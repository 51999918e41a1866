package session

import (
	"context"
	"math"
	"time"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/sdk"
)

// gate is what a session asks about each request. The Core of a server implements it through core/limits/gate.Session,
// which describes the methods.
type gate interface {
	LogIn(ctx context.Context, op *sdk.Op) ([]sdk.Identity, error)
	Identify(who []sdk.Identity) ([]sdk.Identity, bool)
	MayOwn(who []sdk.Identity) bool
	Welcome(given, who []sdk.Identity)
	CheckStranger(op *sdk.Op) *sdk.Rejection
	AdmitNote(op *sdk.Op) (*sdk.Op, *sdk.Rejection)
	Delay(op *sdk.Op) time.Duration
	HasRoom(op *sdk.Op, held, inLog int) bool
	Waits() bool
	SlowLog() bool
	TryTurn(who []sdk.Identity, op *sdk.Op) (end func(applied bool), waits bool)
	AwaitTurn(ctx context.Context, who []sdk.Identity, op *sdk.Op) (end func(applied bool))
	Pace(ctx context.Context, op *sdk.Op)
	JudgeEagerly(ctx context.Context, who []sdk.Identity, op *sdk.Op, pending footprint.Pending) Verdict
	AwaitAcknowledged(ctx context.Context) error
	Shortage(who []sdk.Identity, op *sdk.Op) *sdk.Rejection
	AuditRefusal(who []sdk.Identity, op *sdk.Op, refusal *sdk.Rejection)
	Applied(kind sdk.OpKind, took time.Duration, alone bool)
	Answered(kind sdk.OpKind, code sdk.Code, refusal *sdk.Refusal, took time.Duration)

	ResultSize(who []sdk.Identity, op *sdk.Op) int
	ReserveResult(ctx context.Context, bytes int) (sdk.Hold, error)
	Holds(work, replies int)
	MaxMemory() int64
	Exceeds(use sdk.MemoryUse)
	Release()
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

func (g openGate) Identify(who []sdk.Identity) ([]sdk.Identity, bool) {
	return Recognized(g.s.core, who), true
}

func (openGate) LogIn(context.Context, *sdk.Op) ([]sdk.Identity, error)        { return nil, nil }
func (openGate) MayOwn([]sdk.Identity) bool                                    { return true }
func (openGate) Welcome(_, _ []sdk.Identity)                                   {}
func (openGate) CheckStranger(*sdk.Op) *sdk.Rejection                          { return nil }
func (openGate) AdmitNote(op *sdk.Op) (*sdk.Op, *sdk.Rejection)                { return op, nil }
func (openGate) Delay(*sdk.Op) time.Duration                                   { return 0 }
func (openGate) HasRoom(*sdk.Op, int, int) bool                                { return true }
func (openGate) TryTurn([]sdk.Identity, *sdk.Op) (func(bool), bool)            { return nil, false }
func (openGate) AwaitTurn(context.Context, []sdk.Identity, *sdk.Op) func(bool) { return nil }
func (openGate) SlowLog() bool                                                 { return false }
func (openGate) Waits() bool                                                   { return false }
func (openGate) Applied(sdk.OpKind, time.Duration, bool)                       {}
func (openGate) Answered(sdk.OpKind, sdk.Code, *sdk.Refusal, time.Duration)    {}
func (openGate) ResultSize([]sdk.Identity, *sdk.Op) int                        { return 0 }
func (openGate) ReserveResult(context.Context, int) (sdk.Hold, error)          { return nil, nil }
func (openGate) Holds(int, int)                                                {}
func (openGate) MaxMemory() int64                                              { return math.MaxInt64 }
func (openGate) Exceeds(sdk.MemoryUse)                                         {}
func (openGate) Release()                                                      {}
func (openGate) Pace(context.Context, *sdk.Op)                                 {}
func (openGate) AwaitAcknowledged(context.Context) error                       { return nil }
func (openGate) Shortage([]sdk.Identity, *sdk.Op) *sdk.Rejection               { return nil }
func (openGate) AuditRefusal([]sdk.Identity, *sdk.Op, *sdk.Rejection)          {}

// countReply passes the outcome of a request to the gate. That of a multi is the code of the first part that has failed.
func (s *Served) countReply(kind sdk.OpKind, reply *sdk.Message, took time.Duration) {
	code := reply.Code
	for i := 0; code == sdk.OK && i < len(reply.Result.Multi); i++ {
		code = reply.Result.Multi[i].Code
	}
	s.gate.Answered(kind, code, reply.Result.Refusal, took)
}

var _ sdk.Auditor = (*Served)(nil)

// AuditRefusal implements sdk.Auditor.
func (s *Served) AuditRefusal(op *sdk.Op, refusal sdk.Rejection) {
	s.gate.AuditRefusal(s.Identities(), op, &refusal)
}
