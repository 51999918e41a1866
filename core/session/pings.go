package session

import (
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// A ping is answered in its turn, so that the client of a cluster that is stuck notices. But some waits are long in a
// healthy cluster, and clients close a connection on which nothing arrives for two thirds of the session timeout.
// They ping after one third. So a ping overtakes a request that is held up.

// HeldUp reports whether a request waits for something that says nothing about the cluster: a password's check, a validator,
// a rate limit, its share, or memory. Where large writes are allowed, any write may wait long behind one.
func (s *Served) HeldUp() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.heldUp()
}

// heldUp is HeldUp for a caller that holds mu.
func (s *Served) heldUp() bool {
	return s.err == nil &&
		(s.submitHeld.Load() || s.waiting.count(unjudged) > 0 || s.gate.Waits() || !s.waiting.empty() && s.gate.SlowLog())
}

// AdmitPing reports whether the frontend may now answer the pings that it has received, ahead of their turn. It is for a
// frontend that cannot submit them yet, and has sent all messages that it has taken. The session counts as heard.
func (s *Served) AdmitPing() bool {
	s.heard.Store(true)
	s.core.RLock() // Apply has told all events up to the state that counts as recent
	defer s.core.RUnlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.heldUp() || s.outbox.len() > 0 || !s.lease.Allows(true) {
		return false
	}
	s.lease.NoteDelivery()
	return true
}

// answerPingsSoon has answerPings called, unless that is planned already. The caller holds mu.
func (s *Served) answerPingsSoon() {
	if !s.pingsDue {
		s.pingsDue = true
		time.AfterFunc(s.info.Timeout/6, s.answerPings)
	}
}

// answerPings answers the pings in the queue if the session is held up and has its lease. Otherwise it looks again later.
func (s *Served) answerPings() {
	s.core.RLock()
	defer s.core.RUnlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pingsDue = false
	allowed := s.heldUp() && s.lease.Allows(true)
	for p := range s.waiting.all() {
		if p.kind != sdk.OpPing || p.state != asked {
			continue
		}
		if !allowed {
			s.answerPingsSoon()
			return
		}
		s.waiting.set(p, answered)
		s.answerRead(p.cookie, p.kind, p.op, p.who, 0, 0)
		if s.err != nil {
			return // the outbox was full: nothing waits any more
		}
		s.wakeFrontend()
	}
}
