package failover

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/replica/question"
)

// drainTime is how long the leader waits for a member to apply the records that it has in flight.
const drainTime = 1500 * time.Millisecond

// The steps. The numbers never change.
const (
	stepProbe   = 1 // finds the members that answer, so that no member holds while the leader waits for a dead one
	stepHold    = 2
	stepRelease = 3 // the transfer has failed
)

// agreed is the answer of a member that follows the leader that asks.
const agreed = "ok"

// Handover changes the leader on purpose. The leader first asks each member to hold, and a member answers when it has no
// record in flight. So raft's transfer meets no writes.
//
// A question has one byte for the step, and the leader's term in 8 bytes, big-endian.
type Handover struct {
	Sender     *Sender
	Peers      question.Transport
	Others     func() []string // returns the ids of the other members
	LeaderTerm func() uint64   // returns 0 without a leader
}

// Run calls transfer on the leader of a term while the members hold, and returns its error.
func (h *Handover) Run(ctx context.Context, term uint64, transfer func(context.Context) error) error {
	members := h.ask(ctx, h.Others(), stepProbe, term, question.Timeout)
	h.ask(ctx, members, stepHold, term, drainTime)
	err := transfer(ctx)
	if err != nil {
		h.ask(context.WithoutCancel(ctx), members, stepRelease, term, question.Timeout)
	}
	return err
}

// ask has this member and some others take a step, and returns the others that have agreed.
func (h *Handover) ask(ctx context.Context, members []string, step byte, term uint64, within time.Duration) []string {
	body := binary.BigEndian.AppendUint64([]byte{step}, term)
	answered := make([]string, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, question.Scale(h.Peers, within))
			defer cancel()
			answer, err := h.Peers.Call(ctx, member, question.HandOver, body)
			if err == nil && string(answer) == agreed {
				answered[i] = member
			}
		})
	}
	_, _ = h.Answer(ctx, body) // it has no error
	asking.Wait()
	return slices.DeleteFunc(answered, func(member string) bool { return member == "" })
}

// Answer takes a step for the leader.
func (h *Handover) Answer(ctx context.Context, body []byte) ([]byte, error) {
	term := h.LeaderTerm()
	if term == 0 || len(body) < 9 || binary.BigEndian.Uint64(body[1:]) != term {
		return nil, nil
	}
	switch body[0] {
	case stepHold:
		h.Sender.planHold(func() bool { return h.LeaderTerm() == term })
		poll.Until(ctx, question.Scale(h.Peers, drainTime), h.Sender.drained)
	case stepRelease:
		h.Sender.cancelHold()
	}
	return []byte(agreed), nil
}

// planHold begins a hold, unless the term of the leader that asks for it is over.
func (s *Sender) planHold(inTerm func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.routed && inTerm() {
		s.begin().planned = true
	}
}

// drained reports whether no record is in flight, or the hold is over.
func (s *Sender) drained() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hold == nil || s.records.sent() == 0
}

// cancelHold ends the hold if the member still has a leader.
func (s *Sender) cancelHold() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.routed {
		s.resume()
	}
}
