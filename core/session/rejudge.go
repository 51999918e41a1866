package session

import (
	"context"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// asideTime bounds the judging of one write beside its session's connection. It is longer than a validator may take to
// compile.
const asideTime = 10*time.Minute + 30*time.Second

// reconfigTime bounds an operator's request, which is carried out while it is judged.
const reconfigTime = 2 * time.Minute

// maxStale is how often a write may come back because what its verdict rests on keeps changing.
const maxStale = 100

// errNotMember ends a session after its last reply, because this node is no longer a member of the cluster.
var errNotMember = fmt.Errorf("%w: this server is no longer a member of the cluster", sdk.ErrSessionClosed)

// resume starts rejudge if a write is ready and rejudge does not run. The caller holds mu.
func (s *Served) resume() {
	if !s.judging && s.ready() != nil {
		s.judging = true
		life := s.lifetime()
		s.core.Go(func() { s.rejudge(life) })
	}
}

// ready returns the first unjudged write if it can be judged, or nil. It is nil in these cases:
//
//   - no write is unjudged;
//   - a write behind it is in the log's hands: Apply will return that one too (NotApplied), and the order must stay;
//   - its verdict depends on the state, and a write before it is not applied yet.
//
// The caller holds mu.
func (s *Served) ready() *pending {
	if s.waiting.count(unjudged) == 0 {
		return nil
	}
	var first *pending
	for p := range s.waiting.all() {
		switch {
		case p.state == unjudged && first == nil:
			first = p
		case p.state == proposed && first != nil:
			return nil
		}
	}
	if first.rests && s.waiting.count(proposed) > 0 {
		return nil
	}
	return first
}

// rejudge judges and proposes one ready write after the other, until none is ready. It ends with the session.
func (s *Served) rejudge(life context.Context) {
	for {
		s.mu.Lock()
		p := s.ready()
		if p == nil {
			s.judging = false
			s.mu.Unlock()
			return
		}
		record, who := p.record, p.who
		s.cameBack = false
		s.mu.Unlock()
		s.rejudgeOne(life, record, who)
	}
}

// rejudgeOne judges the ready write, which has the given record, and acts on the verdict.
//
// If the log is full, rejudgeOne waits for room and keeps the verdict. It must not judge a reconfiguration twice, because
// judging it carries it out. Only a verdict that depends on the state is made again: the state changes while the log is
// full, and Apply would return the write. Apply checks every verdict.
func (s *Served) rejudgeOne(life context.Context, record []byte, who []sdk.Identity) {
	t := s.decode(record)
	verdict := s.judgeAside(life, who, &t.Op)
	for {
		room := s.actOnVerdict(record, &t.Op, &verdict)
		if room == nil {
			return
		}
		_ = s.awaitLog(life, room) // when life ends nothing is ready any more
		if len(verdict.Guards) > 0 {
			return
		}
		s.checkShortage(&verdict, who, &t.Op)
	}
}

// pacer is a Core that slows down some writes. Its JudgeLater returns true for them.
type pacer interface {
	// Pace returns when a write may be judged, or when ctx ends. The caller holds no lock.
	Pace(ctx context.Context, session int64, op *sdk.Op)
}

func (s *Served) judgeAside(life context.Context, who []sdk.Identity, op *sdk.Op) Verdict {
	if p, ok := s.core.(pacer); ok {
		p.Pace(life, s.info.ID, op)
	}
	timeout := asideTime
	if op.Kind == sdk.OpReconfig {
		timeout = reconfigTime
	}
	ctx, cancel := context.WithTimeout(life, timeout)
	defer cancel()
	return s.judgeNow(ctx, who, op, beforeReady{s})
}

// actOnVerdict proposes or answers the ready write, which has the given record. The write is still in the queue, because
// only this goroutine changes the state of an unjudged write, and answerFront stops at it. There are four outcomes:
//
//   - An earlier write has come back meanwhile, so another write is ready: the verdict is dropped.
//   - The verdict is early: the write is judged again when the writes before it are applied.
//   - The verdict has the reply, or the write has come back too often: the write is answered.
//   - The write is admitted: it is proposed. If the log is full, actOnVerdict changes nothing, and returns a channel that is
//     closed when there is room.
func (s *Served) actOnVerdict(record []byte, op *sdk.Op, verdict *Verdict) (room <-chan struct{}) {
	s.core.RLock()
	defer s.core.RUnlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.ready()
	if p == nil || &p.record[0] != &record[0] {
		return nil
	}
	switch {
	case verdict.Early:
		p.rests = true
	case verdict.Refusal != nil:
		s.decide(p, refused(op, verdict.Refusal))
	case verdict.Answer != nil:
		s.decide(p, *verdict.Answer)
	case verdict.Last != nil:
		s.decide(p, *verdict.Last)
		if verdict.Stays == nil || !verdict.Stays() {
			s.end(errNotMember)
		}
	case len(verdict.Guards) > 0 && p.stale >= maxStale:
		s.decide(p, sdk.Message{Code: sdk.CodeOperationTimeout})
	default:
		room, _ = s.propose(p, verdict, op, nil) // a failure has ended the session, which is how its client learns
		if room != nil {
			p.record = record // by which it is known
		}
	}
	return room
}

// inFlight is the number of the session's writes in the log's hands.
func (s *Served) inFlight() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.waiting.count(proposed)
}
