package session

import (
	"cmp"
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

// rejudger judges the writes of a session that could not be judged when they were submitted, or that Apply has returned.
// Served.mu guards its flags.
type rejudger struct {
	s        *Served
	running  bool // a goroutine is in run
	cameBack bool // Apply has returned a write since that goroutine took its current one
}

// resume starts the goroutine if a write is ready. The caller holds Served.mu.
func (r *rejudger) resume() {
	if !r.running && r.s.waiting.ready() != nil {
		r.running = true
		life := r.s.lifetime()
		r.s.core.Go(func() { r.run(life) })
	}
}

// run judges and proposes one ready write after the other, until none is ready. It ends with the session.
func (r *rejudger) run(life context.Context) {
	for {
		r.s.mu.Lock()
		p := r.s.waiting.ready()
		if p == nil {
			r.running = false
			r.s.mu.Unlock()
			return
		}
		record, who, renewals := p.record, p.who, r.nextRenewals()
		r.cameBack, r.s.lag.judging = false, p.number
		r.s.mu.Unlock()
		if len(renewals) > 0 {
			r.renew(life, renewals)
		} else {
			r.judgeOne(life, record, who)
		}
	}
}

// judgeOne judges the ready write, which has the given record, and acts on the verdict.
//
// If the log is full, judgeOne waits for room and keeps the verdict. It must not judge a reconfiguration twice, because
// judging it carries it out. Only a verdict that depends on the state is made again: the state changes while the log is
// full, and Apply would return the write. Apply checks every verdict.
func (r *rejudger) judgeOne(life context.Context, record []byte, who []sdk.Identity) {
	t := decode(record)
	if r.s.catchUp(life) != nil {
		r.actOnVerdict(record, &t.Op, &Verdict{Refusal: &sdk.Rejection{Op: -1, Code: sdk.CodeOperationTimeout}}, new(turn))
		return
	}
	r.s.gate.Pace(life, &t.Op)
	held := turn(r.s.gate.AwaitTurn(life, who, &t.Op))
	defer held.end(false)
	verdict := r.judgeAside(life, who, &t.Op)
	for {
		room := r.actOnVerdict(record, &t.Op, &verdict, &held)
		if room == nil {
			return
		}
		_ = r.s.awaitLog(life, room) // when life ends nothing is ready any more
		if len(verdict.Guards) > 0 {
			return
		}
		verdict.Refusal = r.s.gate.Shortage(who, verdict.final(&t.Op))
	}
}

func (r *rejudger) judgeAside(life context.Context, who []sdk.Identity, op *sdk.Op) Verdict {
	timeout := asideTime
	if op.Kind == sdk.OpReconfig {
		timeout = reconfigTime
	}
	ctx, cancel := context.WithTimeout(life, timeout)
	defer cancel()
	return r.s.gate.JudgeEagerly(ctx, who, op, beforeReady{r.s})
}

// actOnVerdict proposes or answers the ready write, which has the given record. The write is still in the queue, because
// only this goroutine changes the state of an unjudged write, and answerFront stops at it. There are four outcomes:
//
//   - An earlier write has come back meanwhile, so another write is ready: the verdict is dropped.
//   - The verdict is early: the write is judged again when the writes before it are applied.
//   - The verdict has the reply, or the write has come back too often: the write is answered.
//   - The write is admitted: it is proposed. If the log is full, actOnVerdict changes nothing, and returns a channel that
//     is closed when there is room.
func (r *rejudger) actOnVerdict(record []byte, op *sdk.Op, verdict *Verdict, held *turn) (room <-chan struct{}) {
	r.s.core.RLock()
	defer r.s.core.RUnlock()
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	p := r.s.waiting.ready()
	if p == nil || &p.record[0] != &record[0] {
		return nil
	}
	switch {
	case verdict.Early:
		p.rests = true
	case verdict.Refusal != nil:
		r.s.refuse(p, op, verdict.Refusal)
	case verdict.Answer != nil:
		r.s.decide(p, *verdict.Answer, Elapsed())
	case verdict.Last != nil:
		r.s.decide(p, *verdict.Last, Elapsed())
		if verdict.Stays == nil || !verdict.Stays() {
			r.s.end(cmp.Or(verdict.Why, errNotMember))
		}
	case len(verdict.Guards) > 0 && p.stale >= maxStale:
		r.s.decide(p, sdk.Message{Code: sdk.CodeOperationTimeout}, Elapsed())
	default:
		room, _ = r.s.propose(p, verdict, op, nil, held) // a failure has ended the session, which is how its client learns
		if room != nil {
			p.record = record // by which it is known
		}
		r.s.charge()
	}
	return room
}
