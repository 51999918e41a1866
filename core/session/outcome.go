package session

import (
	"fmt"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// errLost ends a session when a later write of it came through and an earlier one did not.
var errLost = fmt.Errorf("%w: an earlier write of its client was lost", sdk.ErrSessionClosed)

// decide notes the reply to a write, and answers it when everything before it is answered. The caller holds the state and
// mu.
func (s *Served) decide(p *pending, reply sdk.Message, now time.Duration) {
	s.settle(p, &reply, now)
	s.answerFront()
	s.wakeFrontend()
}

// refuse answers a write with its rejection. The caller holds the state and mu.
func (s *Served) refuse(p *pending, op *sdk.Op, rejection *sdk.Rejection) {
	reply := refused(op, rejection)
	p.about = subjectsOf(op, &reply.Result)
	s.decide(p, reply, Elapsed())
}

// settle only notes the reply. The caller holds mu.
func (s *Served) settle(p *pending, reply *sdk.Message, now time.Duration) {
	s.waiting.set(p, decided)
	s.waiting.weigh(p, p.weight+size(reply))
	p.reply = reply
	s.countReply(p.kind, reply, now-p.came)
}

// Applied answers the write with number seq and the operations that waited behind it. Apply calls it.
func (s *Served) Applied(seq uint64, reply sdk.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return
	}
	head := s.waiting.front()
	if head == nil || head.state != proposed || head.seq != seq {
		panic(fmt.Sprintf("session %#x: write %d was applied out of order", s.info.ID, seq))
	}
	s.nextSeq = seq + 1
	now := Elapsed()
	s.timer.applied(head, now)
	head.turn.end(true)
	s.gate.Applied(head.kind, now-head.came, head.alone && s.unanswered == 1 && !s.turns.waits)
	s.waiting.set(head, decided)
	s.waiting.untrack(head)
	head.extras.deliver(head, &reply)
	if reply.Result.Refusal != nil || len(reply.Result.Warnings) > 0 {
		head.about = subjectsOf(&decode(head.extras.sentRecord(head)).Op, &reply.Result)
	}
	s.decide(head, reply, now)
	s.rejudger.resume()
}

// answerFront answers the operations at the front of the queue, up to the first write whose outcome is open. The caller
// holds the state and mu.
func (s *Served) answerFront() {
	defer signal(s.room)
	defer s.charge()
	var now time.Duration // one reading of the clock for all reads
	if s.waiting.count(asked) > 0 {
		now = Elapsed()
	}
	for p := s.waiting.front(); p != nil; p = s.waiting.front() {
		switch p.state {
		case asked:
			s.answerRead(p.cookie, p.kind, p.op, p.who, now-p.came, 0)
			s.timer.queuedRead(p, now)
		case decided:
			if plantedReplySent(p) {
				break
			}
			p.reply.Cookie, p.reply.Kind = p.cookie, p.kind
			if p.reply.Zxid == 0 {
				p.reply.Zxid = s.core.Zxid()
			}
			s.refusals.add(p.reply, p.about)
			s.warnings.add(p.reply, p.about)
			s.put(*p.reply)
		case answered:
		default:
			return
		}
		if s.err != nil {
			return // the outbox was full: nothing waits any more
		}
		s.waiting.pop()
	}
}

// NotApplied takes back the write with number seq. Apply calls it for a committed write that it does not apply, for one of
// two reasons:
//
//   - The verdict no longer holds: the rules, or the data that a validator has read, have changed.
//   - The number is not the next one: an earlier write was lost, or not applied.
//
// When all proposed writes behind it have come back too, the session judges them again, in their order. If an earlier write
// has not come back, the log has lost it, and the session ends.
func (s *Served) NotApplied(seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.waiting.find(proposed)
	if s.err != nil {
		return
	}
	if p == nil || p.seq != seq {
		s.end(errLost)
		return
	}
	p.turn.end(false)
	s.waiting.set(p, unjudged)
	s.waiting.untrack(p)
	p.extras.takeBack(p)
	p.stale++
	s.rejudger.cameBack = true
	s.rejudger.resume()
}
