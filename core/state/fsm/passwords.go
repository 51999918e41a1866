package fsm

import (
	"crypto/subtle"
	"iter"
	"maps"

	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// ZooKeeper derives the password of a session from its id, so anybody can guess it. After a migration all sessions have such
// passwords, so that clients can go back to the ensemble. When the operator has closed the migration, each session gets a
// random password at its client's next connection. The client may miss that reply and return with the derived password. So
// the derived password stays valid until the client has shown that it knows the new one.

// firstPassword returns the password of a new session: the derived one while clients may go back to the ensemble, and
// otherwise the random one that the server proposed.
func (s *State) firstPassword(id int64, random []byte) []byte {
	if s.Migration.Phase != PhaseServing {
		return random
	}
	derived := sdk.DerivedPassword(id)
	return derived[:]
}

// NeedsRandomPassword reports whether a session still has a derived password although the migration is closed.
func (s *State) NeedsRandomPassword(id int64) bool {
	registration := s.Sessions.Get(id)
	return s.Migration.Phase == PhaseClosed && registration != nil && registration.Password == sdk.DerivedPassword(id)
}

// CurrentPassword returns the session's password if the client sent the derived one and that is still valid. Otherwise it
// returns what the client sent.
func (s *State) CurrentPassword(id int64, sent []byte) []byte {
	registration := s.Sessions.Get(id)
	if _, renewed := s.Migration.renewed[id]; renewed && registration != nil {
		if derived := sdk.DerivedPassword(id); subtle.ConstantTimeCompare(derived[:], sent) == 1 {
			return registration.Password[:]
		}
	}
	return sent
}

// RenewedSessions yields the sessions whose derived password is still valid, each with the epoch in which it got a random
// one.
func (s *State) RenewedSessions() iter.Seq2[int64, uint32] { return maps.All(s.Migration.renewed) }

// applyRenew gives a session a random password. A record without a password invalidates the derived one.
func (m *Machine) applyRenew(t *txn.Txn) {
	registration := m.Sessions.Get(t.Session)
	switch {
	case registration == nil || m.Migration.Phase != PhaseClosed:
	case len(t.Password) == 0:
		if registration.Epoch == t.Epoch && t.Epoch > m.Migration.renewed[t.Session] {
			delete(m.Migration.renewed, t.Session)
		}
	case m.NeedsRandomPassword(t.Session):
		copy(registration.Password[:], t.Password)
		m.Migration.markRenewed(t.Session, registration.Epoch)
	}
}
