package credentials

import (
	"slices"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/access/clientcerts"
	"github.com/grove-coordination/grove/sdk"
)

// Store holds the set that is in force. One goroutine at a time may call Replace; the other methods may be called at any
// time, and do not wait.
type Store struct {
	Used clientcerts.Record // the certificates at the ports of ClientTLS

	current atomic.Pointer[Set]
}

// NewStore returns a store in which first is in force.
func NewStore(first *Set) *Store {
	s := new(Store)
	s.current.Store(first)
	return s
}

// Current returns the set that is in force.
func (s *Store) Current() *Set { return s.current.Load() }

// Replace puts next in force. It must have TLS for the same kinds of ports as the first set.
func (s *Store) Replace(next *Set) {
	old := s.Current()
	next.edition = old.edition
	if !slices.Equal(old.super, next.super) {
		next.edition++
	}
	if next.Kerberos != nil {
		next.Kerberos.Succeed(old.Kerberos)
	}
	s.current.Store(next)
}

// Edition returns a number that changes when the superusers do.
func (s *Store) Edition() uint64 { return s.Current().edition }

// IsSuper reports whether an identity may do everything.
func (s *Store) IsSuper(identity sdk.Identity) bool {
	return slices.Contains(s.Current().super, identity)
}

// HasSuper reports whether the configuration names a superuser.
func (s *Store) HasSuper() bool { return len(s.Current().super) > 0 }

// ProvesSuper reports whether a user and a password prove a superuser of the scheme digest or sasl.
func (s *Store) ProvesSuper(user, password string) bool {
	return s.Current().isSuperDigest(user, password) || slices.ContainsFunc(s.SASLIdentity(user, password), s.IsSuper)
}

// SASLIdentity returns the identity of a SASL user, or nil if the name or the password is wrong.
func (s *Store) SASLIdentity(user, password string) []sdk.Identity {
	return s.Current().saslIdentity(user, password)
}

// FileUser returns the identities that a password proves: that of a SASL user, and that of a superuser of the scheme digest.
func (s *Store) FileUser(user, password string) []sdk.Identity {
	set := s.Current()
	who := set.saslIdentity(user, password)
	if set.isSuperDigest(user, password) {
		who = append(who, set.digestIdentity(user, password))
	}
	return who
}

// HasFileUser reports whether the configuration has a password for a user.
func (s *Store) HasFileUser(user string) bool {
	set := s.Current()
	return set.hasSASLUser(user) || set.hasSuperDigest(user)
}

// WrongPassword reports whether the configuration has another password for a user that a mechanism checks.
func (s *Store) WrongPassword(mechanism, user, password string) bool {
	return s.Current().wrongPassword(mechanism, user, password)
}

// WithLogin adds to identities the digest of a user, if there is one, and the super identity if one of them has it.
func (s *Store) WithLogin(who []sdk.Identity, user, password string) []sdk.Identity {
	if who = slices.Clone(who); user != "" {
		who = append(who, s.Current().digestIdentity(user, password))
	}
	if slices.ContainsFunc(who, s.IsSuper) {
		return append(who, sdk.Super)
	}
	return who
}

// EnsembleLogin reads the user with which the server logs in at a ZooKeeper ensemble.
func (s *Store) EnsembleLogin() (sasl.User, error) { return s.Current().sasl.EnsembleLogin() }
