package scheduler

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/txn"
)

const (
	spaceMemory  = 10 * time.Second // for which a write makes its party a competitor of the others
	singleMemory = 3 * time.Second  // for which pipelines yield after one has delayed a single write

	largeWrite = 16 << 10 // bytes of a write that delays others as a pipeline does
)

// contest is one reason for which writes need turns. Its times are those of session.Elapsed.
type contest struct {
	on    atomic.Bool
	until atomic.Int64
}

// review ends the contest if its time is over, and reports whether it goes on.
func (c *contest) review(now time.Duration) bool {
	on := now < time.Duration(c.until.Load())
	c.on.Store(on)
	return on
}

// extend begins a contest, or lets it go on.
func (s *Scheduler) extend(c *contest, until time.Duration) {
	c.until.Store(int64(until))
	c.on.Store(true)
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// SpacesCompete reports whether several parties have written lately.
func (s *Scheduler) SpacesCompete() bool { return s.rate >= 0 && s.spaces.on.Load() }

// PipelinesYield reports whether a pipeline has delayed a single write lately, at any member.
func (s *Scheduler) PipelinesYield() bool { return s.rate >= 0 && s.pipelines.on.Load() }

// Active reports whether writes may need turns now.
func (s *Scheduler) Active() bool { return s.SpacesCompete() || s.PipelinesYield() }

// Applying takes note of the records of an entry, which has arrived at a time of session.Elapsed. Two writes of one
// session in a row come from a pipeline, and a large one may. The caller holds the state.
func (s *Scheduler) Applying(records []txn.Txn, arrived time.Duration) {
	for i := range records {
		if t := &records[i]; t.Kind == txn.Write && (i > 0 && t.Session == records[i-1].Session || t.Op.Size() >= largeWrite) {
			s.lastPipeline = arrived
			return
		}
	}
}

// AnsweredSingle takes note of a write whose client has sent nothing else while it waited for so long. The caller
// holds the state.
func (s *Scheduler) AnsweredSingle(took time.Duration) {
	if now := session.Elapsed(); s.lastPipeline >= now-took {
		s.delayed.Store(true)
		s.extend(&s.pipelines, now+singleMemory)
	}
}

// AnswerSingleWrites takes question.SingleWrites from another member.
func (s *Scheduler) AnswerSingleWrites(context.Context, []byte) ([]byte, error) {
	s.extend(&s.pipelines, session.Elapsed()+singleMemory)
	return nil, nil
}

// Written takes note that a write of a party was applied, whichever member it came through. The caller holds the state.
func (s *Scheduler) Written(party string, cost int, now time.Duration) {
	if s.Active() {
		s.applied.Add(int64(cost))
	}
	if until := s.lastWrite + spaceMemory; party != s.lastParty && until > now {
		s.extend(&s.spaces, until)
	}
	s.lastParty, s.lastWrite = party, now
}
