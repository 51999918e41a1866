// Package handover changes the leader on purpose, so that no write is in doubt and no session ends.
//
// The leader asks each member to hold. Such a member keeps new records back, proposes a mark, and answers when it has
// applied that. It is then quiet: none of its records is on the way, so the change can lose none. A quiet member keeps its
// clients while it has no leader, and passes their records to the next one. If none comes in time, it does what it has
// postponed. A member that is not quiet, such as one of a release up to 0.4.0, sees an ordinary election.
//
// A question has one byte for the step, and the leader's term in 8 bytes, big-endian. No goroutine outlives its call.
package handover

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/internal/poll"
	"github.com/grove-coordination/grove/core/internal/question"
)

const (
	markTime = 1500 * time.Millisecond // for a member to become quiet
	holdTime = 3 * time.Second         // for that and the election together
)

// The steps. The numbers never change.
const (
	stepProbe   = 1 // finds the members that answer, so that no member holds while the leader waits for a dead one
	stepHold    = 2
	stepRelease = 3 // the transfer has failed
)

// agreed is the answer of a member that follows the leader that asks.
const agreed = "ok"

// Log is the replicated log of this member.
type Log interface {
	question.Transport
	Propose(record []byte) error
}

// Service is the part of one member in a handover.
type Service struct {
	Log        Log
	Others     func() []string // returns the ids of the other members
	LeaderTerm func() uint64   // returns 0 without a leader
	NewMark    func() []byte   // returns a unique record that has no effect

	mu      sync.Mutex   // is held while a hold begins or ends, and guards its timer and postponed; taken before the state
	passing sync.RWMutex // is read-locked while a record goes to the log, so that none follows the mark
	hold    atomic.Pointer[hold]
}

// hold is one period in which a member keeps its records back.
type hold struct {
	mark      []byte
	quiet     atomic.Bool
	over      chan struct{}
	timer     *time.Timer
	postponed func() // may be nil
}

// Run calls transfer on the leader of a term while the members hold, and returns its error.
func (s *Service) Run(ctx context.Context, term uint64, transfer func(context.Context) error) error {
	members := s.ask(ctx, s.Others(), stepProbe, term, question.Timeout)
	s.ask(ctx, members, stepHold, term, markTime)
	err := transfer(ctx)
	if err != nil {
		s.ask(context.WithoutCancel(ctx), members, stepRelease, term, question.Timeout)
	}
	return err
}

// ask has this member and some others take a step, and returns the others that have agreed.
func (s *Service) ask(ctx context.Context, members []string, step byte, term uint64, within time.Duration) []string {
	body := binary.BigEndian.AppendUint64([]byte{step}, term)
	answered := make([]string, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, within)
			defer cancel()
			answer, err := s.Log.Call(ctx, member, question.HandOver, body)
			if err == nil && string(answer) == agreed {
				answered[i] = member
			}
		})
	}
	_, _ = s.Answer(ctx, body) // it has no error
	asking.Wait()
	return slices.DeleteFunc(answered, func(member string) bool { return member == "" })
}

// Answer takes a step for the leader.
func (s *Service) Answer(ctx context.Context, body []byte) ([]byte, error) {
	term := s.LeaderTerm()
	if term == 0 || len(body) < 9 || binary.BigEndian.Uint64(body[1:]) != term {
		return nil, nil
	}
	switch body[0] {
	case stepHold:
		h, proposed := s.begin(term), false
		poll.Until(ctx, markTime, func() bool {
			if h == nil || h != s.hold.Load() {
				return true
			}
			proposed = proposed || s.Log.Propose(h.mark) == nil // the log may be full
			return h.quiet.Load()
		})
	case stepRelease:
		s.Cancel()
	}
	return []byte(agreed), nil
}

// begin returns the hold, which it starts if there is none. It returns nil if the term is over.
func (s *Service) begin(term uint64) *hold {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.LeaderTerm() != term {
		return nil
	}
	if s.hold.Load() == nil {
		h := &hold{mark: s.NewMark(), over: make(chan struct{})}
		h.timer = time.AfterFunc(holdTime, s.Cancel)
		s.passing.Lock()
		s.hold.Store(h)
		s.passing.Unlock()
	}
	return s.hold.Load()
}

// Propose passes a record to the log. During a hold it returns a channel instead, which is closed when the caller should
// try again.
func (s *Service) Propose(record []byte) (over <-chan struct{}, err error) {
	s.passing.RLock()
	defer s.passing.RUnlock()
	if h := s.hold.Load(); h != nil {
		return h.over, nil
	}
	return nil, s.Log.Propose(record)
}

// Applied looks for the mark among records that this member has applied.
func (s *Service) Applied(records [][]byte) {
	if h := s.hold.Load(); h != nil && slices.ContainsFunc(records, func(r []byte) bool { return bytes.Equal(r, h.mark) }) {
		h.quiet.Store(true)
	}
}

// Quiet reports whether this member holds, and has applied all records that Propose has passed on.
func (s *Service) Quiet() bool {
	h := s.hold.Load()
	return h != nil && h.quiet.Load()
}

// LeaderLost calls dismiss, which ends the sessions. A quiet member postpones that. LeaderTerm must return 0 already.
func (s *Service) LeaderLost(dismiss func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Quiet() {
		s.hold.Load().postponed = dismiss
		return
	}
	dismiss()
	s.release()
}

// LeaderFound ends the hold, and drops what was postponed.
func (s *Service) LeaderFound() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.release()
}

// Cancel ends the hold, and does what was postponed.
func (s *Service) Cancel() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h := s.hold.Load(); h != nil && h.postponed != nil {
		h.postponed()
	}
	s.release()
}

// release lets records pass again. The caller holds mu.
func (s *Service) release() {
	if h := s.hold.Swap(nil); h != nil {
		h.timer.Stop()
		close(h.over)
	}
}
