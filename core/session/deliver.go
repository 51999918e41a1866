package session

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// put adds a message to the outbox; a client that lets too many pile up is given up. mu is held.
func (s *Served) put(m sdk.Message) {
	switch {
	case s.err != nil:
	case s.full.Load():
		s.gate.Exceeds(sdk.ForState)
		s.end(fmt.Errorf("%w: %w: it has more watches than session.max_watches, or they take too much memory",
			sdk.ErrSessionClosed, sdk.ErrOverwhelmed))
	case s.outbox.len()-s.outbox.spared >= maxOutbox:
		s.gate.Exceeds(sdk.ForReply)
		s.end(fmt.Errorf("%w: %w: it has not read its last %d messages", sdk.ErrSessionClosed, sdk.ErrOverwhelmed, maxOutbox))
	default:
		s.outbox.push(m)
		s.charge()
		return
	}
	if m.Event != nil && s.receipts.untold == 0 {
		s.receipts.untold = m.Event.Zxid
	}
}

// Tell gives the client an event. It is called from Apply.
func (s *Served) Tell(event *sdk.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.put(sdk.Message{Zxid: event.Zxid, Event: event})
	s.wakeFrontend()
}

// Next implements sdk.Session.
func (s *Served) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	for {
		n, err := s.take(dst)
		if n > 0 {
			return n, nil
		}
		if err != nil {
			return 0, err
		}
		select {
		case <-s.wake:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// Wake implements sdk.Poller. From the first call on, Submit does not signal the replies that it makes itself.
func (s *Served) Wake() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frontendPolls = true
	return s.wake
}

// Notify implements sdk.Notifier.
func (s *Served) Notify(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.notify = f; s.err != nil || len(s.wake) > 0 {
		f()
	}
}

// Poll implements sdk.Poller.
func (s *Served) Poll(dst []sdk.Message) int {
	n, _ := s.take(dst)
	return n
}

// take moves messages out of the outbox; with none left it gives the reason why the session has ended, if it has.
func (s *Served) take(dst []sdk.Message) (int, error) {
	var slow []*Slow
	defer func() { s.timer.report(slow) }() // without the lock
	s.mu.Lock()
	defer s.mu.Unlock()
	n, replies := s.outbox.take(dst)
	comeBack := s.reserved.taken(replies)
	if comeBack {
		s.wakeFrontend()
	}
	if n == 0 {
		return 0, s.err
	}
	s.lease.NoteDelivery()
	s.unanswered -= replies
	s.charge()
	signal(s.room) // for events alone too: Submit may wait for them
	slow = s.timer.taken(dst[:n])
	return n, nil
}
