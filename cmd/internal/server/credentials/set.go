package credentials

import (
	"crypto/subtle"
	"log/slog"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper/kerberos"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// Set holds one reading of the credentials.
type Set struct {
	Users    []sasl.User
	Kerberos *kerberos.Server // nil without a keytab

	passwords map[string]string // of Users, by name
	super     []sdk.Identity
	digest    digest.Algorithm
	sasl      config.SASL
	clients   *portConfig       // nil if no port for clients has TLS
	peers     *peerConfig       // nil if the members use no TLS
	listed    map[string]string // see readListed
	edition   uint64            // see Store.Edition
}

// Read reads all files that cfg names for logins and TLS. Its error names the key at fault.
func Read(cfg *config.Config, log *slog.Logger) (*Set, error) { return ReadExcept(cfg, nil, log) }

// ReadExcept is Read for a check. It leaves out the parts that need an unread file, so no server may use the result.
func ReadExcept(cfg *config.Config, unread config.Unread, log *slog.Logger) (_ *Set, err error) {
	s := &Set{digest: cfg.Digest, sasl: cfg.SASL}
	if !unread.Has("sasl.users_file") {
		if s.Users, err = cfg.SASL.AllUsers(); err != nil {
			return nil, err
		}
	}
	s.passwords = make(map[string]string, len(s.Users))
	for _, u := range s.Users {
		s.passwords[u.Name] = u.Password
	}
	s.super = cfg.Superusers(s.Users)
	if !unread.Has("etcd.clients_file") {
		if s.listed, err = readListed(cfg); err != nil {
			return nil, err
		}
	}
	if !unread.Has("kerberos.") {
		if s.Kerberos, err = cfg.KerberosKeys(); err != nil {
			return nil, err
		}
	}
	if err := cfg.CheckClientTLS(); err != nil {
		return nil, err
	}
	hasTLS := cfg.Listen.ZooKeeperTLS != "" || cfg.Listen.HTTPTLS != "" || cfg.TLS.AdminClientAuth() != ""
	if hasTLS && !unread.Has("tls.certificate", "tls.key", "tls.client_ca") {
		if s.clients, err = readClientTLS(cfg.TLS, log); err != nil {
			return nil, err
		}
	}
	if cfg.TLS.PeerCertificate != "" && !unread.Has("tls.peer_") {
		if s.peers, err = readPeerTLS(cfg.TLS, log); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// saslIdentity returns the identity of a SASL user, or nil if the name or the password is wrong.
func (s *Set) saslIdentity(user, password string) []sdk.Identity {
	if right, known := s.passwords[user]; known && subtle.ConstantTimeCompare([]byte(right), []byte(password)) == 1 {
		return []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: user}}
	}
	return nil
}

func (s *Set) digestIdentity(user, password string) sdk.Identity {
	return s.digest.Identity([]byte(user + ":" + password))
}

// isSuperDigest reports whether a user and a password prove a superuser of the scheme digest.
func (s *Set) isSuperDigest(user, password string) bool {
	claimed, allowed := s.digestIdentity(user, password), 0
	for _, identity := range s.super {
		if identity.Scheme == claimed.Scheme {
			allowed |= subtle.ConstantTimeCompare([]byte(identity.ID), []byte(claimed.ID))
		}
	}
	return allowed == 1
}

func (s *Set) hasSASLUser(user string) bool {
	_, known := s.passwords[user]
	return known
}

func (s *Set) hasSuperDigest(user string) bool {
	return slices.ContainsFunc(s.super, func(identity sdk.Identity) bool {
		return identity.Scheme == sdk.SchemeDigest && strings.HasPrefix(identity.ID, user+":")
	})
}

// wrongPassword reports whether the set has a password for a user that a mechanism checks, and this is another one.
func (s *Set) wrongPassword(mechanism, user, password string) bool {
	known := s.hasSuperDigest(user)
	right := known && s.isSuperDigest(user, password)
	if mechanism == sdk.MechanismBasic { // it also logs in the users of SASL
		known = known || s.hasSASLUser(user)
		right = right || s.saslIdentity(user, password) != nil
	}
	return known && !right
}

// Lost returns the identities that a client may have got from this set, and must prove again to next: the users that are
// gone or have another password, and the former superusers. It leaves out the password of a user whom an account hides.
func (s *Set) Lost(next *Set, isAccount func(user string) bool) (lost []sdk.Identity) {
	for _, u := range s.Users {
		if next.saslIdentity(u.Name, u.Password) == nil && !isAccount(u.Name) {
			lost = append(lost, sdk.Identity{Scheme: sdk.SchemeSASL, ID: u.Name})
		}
	}
	for _, identity := range s.super {
		if !slices.Contains(next.super, identity) {
			lost = append(lost, identity)
		}
	}
	return lost
}

// Names returns the sorted names of the users for which the set has a password.
func (s *Set) Names() (names []string) {
	for _, u := range s.Users {
		names = append(names, u.Name)
	}
	for _, identity := range s.super {
		if identity.Scheme == sdk.SchemeDigest {
			names = append(names, identity.Shown().ID)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
