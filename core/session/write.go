package session

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/core/base/bulk"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// submitWrite has the validators judge a write, and proposes it as soon as the log has room. When the log has committed it,
// Apply answers it through Applied.
func (s *Served) submitWrite(ctx context.Context, cookie uint64, op *sdk.Op) error {
	onlyTries := ctx.Err() != nil // with an ended context, a frontend submits what need not wait
	op = txn.WithoutStrayModes(op)
	s.turns.letCatchUp()
	s.mu.Lock()
	who, behindUnjudged := s.login.who, s.waiting.count(unjudged) > 0
	s.lag.arrived++
	write := pending{cookie: cookie, kind: op.Kind, who: who, state: unjudged, number: s.lag.arrived, came: Elapsed()}
	s.mu.Unlock()
	var verdict Verdict
	if op.Note != nil {
		op, verdict.Refusal = s.gate.AdmitNote(op)
	}
	var held turn // until the write is proposed
	defer held.end(false)
	aside := behindUnjudged
	switch {
	case !txn.Carries(op): // it cannot have been read right
		verdict.Refusal = &sdk.Rejection{Op: -1, Code: sdk.CodeMarshallingError}
	case verdict.Refusal != nil:
		s.gate.AuditRefusal(who, op, verdict.Refusal)
	case s.asksLeader(op, sdk.OpRenewLease):
		write.renews, verdict.Early = true, true
	case s.core.JudgeLater(op):
		verdict.Early = true
	case !behindUnjudged:
		s.submitHeld.Store(true)
		held, aside = s.turns.get(who, op)
		if !aside {
			verdict = s.gate.JudgeEagerly(ctx, who, op, beforeNew{s})
		}
		s.submitHeld.Store(false)
	}
	for {
		if verdict.Refusal == nil && !onlyTries && abandoned(ctx, op) { // while it has waited, or was judged
			return ctx.Err()
		}
		room, err := s.enter(&write, aside || verdict.Early, &verdict, op, &held)
		if room == nil {
			return err
		}
		if err := s.awaitNode(ctx, room); err != nil {
			return err
		}
		verdict.Refusal = s.gate.Shortage(who, verdict.final(op)) // or each waiting session could add one more write to the data
	}
}

// abandoned reports whether a write must not begin, because its context has ended. A session still ends, since a frontend
// that stops often has no other context.
func abandoned(ctx context.Context, op *sdk.Op) bool {
	return ctx.Err() != nil && op.Kind != sdk.OpCloseSession
}

// enter adds a write to the queue, and answers or proposes it. If the log is full, enter undoes everything and returns a
// channel that is closed when there is room.
func (s *Served) enter(write *pending, aside bool, verdict *Verdict, op *sdk.Op, held *turn) (room <-chan struct{}, err error) {
	if verdict.Refusal != nil { // it may be answered at once; others are taken while writes are applied
		s.core.RLock()
		defer s.core.RUnlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return nil, s.err
	}
	defer s.charge()
	write.alone = s.unanswered == 0
	s.unanswered++
	p := s.waiting.push(*write)
	switch {
	case verdict.Refusal != nil:
		s.refuse(p, op, verdict.Refusal)
	case aside: // the rejudger judges it
		s.encode(p, verdict, op, p.record)
		p.rests = verdict.Early
		s.rejudger.resume()
	case s.waiting.count(unjudged) > 1:
		s.encode(p, verdict, op, p.record) // it must not overtake those that are judged anew
	default:
		if room, err = s.propose(p, verdict, op, p.record, held); room != nil {
			*write = s.waiting.unpush()
			s.unanswered--
		}
	}
	return room, err
}

// awaitNode is awaitLog for Submit: the session counts as heard meanwhile.
func (s *Served) awaitNode(ctx context.Context, room <-chan struct{}) error {
	s.waitsForNode.Store(true)
	defer s.waitsForNode.Store(false)
	return s.awaitLog(ctx, room)
}

// awaitLog waits for room in the log. It wakes the frontend first, because replies may be ready that nobody has signalled.
func (s *Served) awaitLog(ctx context.Context, room <-chan struct{}) error {
	s.mu.Lock()
	life := s.lifetime()
	s.wakeFrontend()
	s.mu.Unlock()
	select {
	case <-room:
	case <-life.Done(): // the next attempt returns the reason
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// encode makes the record of a write, in spare if it has room there. mu is held.
func (s *Served) encode(p *pending, verdict *Verdict, op *sdk.Op, spare []byte) {
	p.rests = p.rests || len(verdict.Guards) > 0
	p.record = txn.Append(bulk.Grow(spare[:0], 96+op.Size()), &txn.Txn{
		Kind: txn.Write, Session: s.info.ID, Epoch: s.epoch, Seq: p.seq,
		Rules: verdict.Rules, Guards: verdict.Guards, Identities: p.who, Op: *op,
	})
	s.waiting.weigh(p, weight(p.record, len(op.Ops))+p.extras.size())
}

// propose gives an admitted write its number and passes it to the log. The number is that of the next write to be applied,
// plus the number of writes in the log's hands. If the log is full, propose returns a channel that is closed when there is
// room. If the log fails, for example because there is no leader, the session ends. A proposed write takes over the
// held turn. The caller holds mu.
func (s *Served) propose(p *pending, verdict *Verdict, op *sdk.Op, spare []byte, held *turn) (room <-chan struct{}, err error) {
	p.seq = s.nextSeq + uint64(s.waiting.count(proposed))
	p.extras = newExtras(verdict, op)
	s.encode(p, verdict, verdict.final(op), spare)
	switch room, err = s.offer(p); {
	case err != nil:
		s.end(fmt.Errorf("%w: %w", sdk.ErrSessionClosed, err))
		return nil, s.err
	case room == nil:
		p.sent, p.turn = s.timer.stamp(), held.take()
		s.waiting.set(p, proposed)
		s.waiting.changes.add(p, op)
		s.plantedEarlyAnswer(p)
	}
	return room, nil
}

// resender is a Core that proposes a lost record again, until ended is closed.
type resender interface {
	ProposeUntil(record []byte, ended <-chan struct{}) (room <-chan struct{}, err error)
}

// offer passes a record to the log. A lost write must not come back when its client has left and may have written elsewhere.
// The caller holds mu.
func (s *Served) offer(p *pending) (room <-chan struct{}, err error) {
	if r, ok := s.core.(resender); ok && p.kind != sdk.OpCloseSession {
		return r.ProposeUntil(p.record, s.lifetime().Done())
	}
	return s.core.Propose(p.record)
}

// refused is the reply to a write that was refused: in a multi, the operation named has failed; with none named (-1),
// the whole.
func refused(op *sdk.Op, r *sdk.Rejection) sdk.Message {
	if op.Kind != sdk.OpMulti || r.Op < 0 {
		return sdk.Message{Code: r.Code, Result: sdk.Result{Refusal: explanation(op, r)}}
	}
	results := make([]sdk.OpResult, len(op.Ops))
	for i := range results {
		results[i].Kind = sdk.OpError
		switch {
		case i == r.Op:
			results[i].Code = r.Code
		case i > r.Op:
			results[i].Code = sdk.CodeRuntimeInconsistency
		}
	}
	return sdk.Message{Result: sdk.Result{Multi: results, Refusal: explanation(op, r)}}
}
