package session

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/core/internal/footprint"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// eagerJudge is a Core that judges a write while earlier writes of the session are still in the log's hands.
type eagerJudge interface {
	// JudgeEagerly is Judge, but returns a verdict with Early set instead of reading what a pending write changes.
	JudgeEagerly(ctx context.Context, session int64, who []sdk.Identity, op *sdk.Op, pending footprint.Pending) Verdict
}

// judgeNow has the core judge a write. For a core that is no eagerJudge, every pending write makes a verdict with guards
// early.
func (s *Served) judgeNow(ctx context.Context, who []sdk.Identity, op *sdk.Op, pending footprint.Pending) Verdict {
	if eager, ok := s.core.(eagerJudge); ok {
		return eager.JudgeEagerly(ctx, s.info.ID, who, op, pending)
	}
	before := s.inFlight()
	verdict := s.core.Judge(ctx, s.info.ID, who, op)
	if len(verdict.Guards) > 0 && before > 0 {
		return Verdict{Early: true}
	}
	return verdict
}

// changeSet counts the keys that the proposed writes of a session change. It is nil until a validator asks, and again when
// no write is proposed. So only sessions whose validators read the tree pay for it.
type changeSet map[footprint.Key]int

// add counts the keys of a write that was proposed.
func (c changeSet) add(p *pending, op *sdk.Op) {
	if c == nil {
		return
	}
	p.keys = footprint.Append(nil, op)
	for i, key := range p.keys {
		p.keys[i] = key.Clone()
		c[p.keys[i]]++
	}
}

// untrack forgets the keys of a write that is no longer proposed. The caller holds mu.
func (s *Served) untrack(p *pending) {
	for _, key := range p.keys {
		if s.changes[key]--; s.changes[key] == 0 {
			delete(s.changes, key)
		}
	}
	if p.keys = nil; s.waiting.count(proposed) == 0 {
		s.changes = nil
	}
}

// proposedChange reports whether a proposed write may change a key. The caller holds mu.
func (s *Served) proposedChange(key footprint.Key) bool {
	if s.changes == nil && s.waiting.count(proposed) > 0 {
		s.changes = make(changeSet)
		for p := range s.waiting.all() {
			if p.state == proposed {
				s.changes.add(p, &s.decode(p.record).Op)
			}
		}
	}
	return s.changes[key] > 0 || s.changes[footprint.Key{Aspect: footprint.Anything}] > 0
}

// decode returns the write in a record that this session has encoded.
func (s *Served) decode(record []byte) *txn.Txn {
	t, err := txn.Decode(record)
	if err != nil {
		panic(fmt.Sprintf("session %#x: cannot read its own write: %v", s.info.ID, err))
	}
	return &t
}

// beforeNew represents the writes before one that is being submitted.
type beforeNew struct{ *Served }

// Changes implements footprint.Pending. A write that has come back counts as changing everything.
func (s beforeNew) Changes(key footprint.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waiting.count(unjudged) > 0 || s.proposedChange(key)
}

// beforeReady represents the writes before the one that rejudge judges.
type beforeReady struct{ *Served }

// Changes implements footprint.Pending. A write that has come back counts as changing everything.
func (s beforeReady) Changes(key footprint.Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cameBack || s.proposedChange(key)
}
