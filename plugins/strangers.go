package plugins

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
)

// strangers keeps the clients that have not logged in away from the data, if the server requires a login. The grant
// as:world:anyone exempts a plugin.
type strangers struct {
	host   sdk.Host
	exempt bool
	digest bool         // see Spec.DigestLogin
	log    *slog.Logger // nil for none

	required atomic.Pointer[bool] // what the host has said; nil before that
	logged   sync.Once
}

// refused reports whether the plugin's clients must log in.
func (s *strangers) refused(ctx context.Context) (bool, error) {
	if s.exempt {
		return false, nil
	}
	if known := s.required.Load(); known != nil {
		return *known, nil
	}
	status, err := s.host.Status(ctx)
	if err != nil {
		return true, err
	}
	s.required.Store(new(status.LoginRequired))
	return status.LoginRequired, nil
}

// vouchesFor reports whether a plugin says who a client is when it claims an identity. Every client has an address.
func vouchesFor(id sdk.Identity) bool { return id.Scheme != sdk.Anyone.Scheme && id.Scheme != "ip" }

// loggedIn reports whether a login has proved one of the identities of a claim, or the grant lets the plugin vouch for one.
func (s *strangers) loggedIn(grant Grant, c claim) bool {
	return slices.ContainsFunc(c.who, func(id sdk.Identity) bool {
		return vouchesFor(id) && (grant.mayBe(id) || slices.Contains(c.proved, id)) || s.digest && id.Scheme == sdk.SchemeDigest
	})
}

// check returns an error if a claim is that of a stranger whom the server refuses.
func (s *strangers) check(ctx context.Context, grant Grant, c claim) error {
	refused, err := s.refused(ctx)
	if err != nil || !refused || s.loggedIn(grant, c) {
		return err
	}
	s.note()
	return sdk.CodeAuthRequired
}

// note logs the first refusal, because a frontend that acts for itself may not report it.
func (s *strangers) note() {
	if s.log != nil {
		s.logged.Do(func() {
			s.log.Warn("the server requires a login, and refuses a plugin's anonymous requests; " +
				"a plugin that acts only for itself needs the grant as:world:anyone, with which its clients need no login either")
		})
	}
}

// identified is a session that tells the identities of its client. They include those of every login that Submit has
// accepted, although its reply may still be on the way.
type identified interface {
	Identities() []sdk.Identity
}

// lobby is the state of a session that began without a login, at a server that requires one. Only its submitter uses it.
type lobby struct {
	strangers *strangers
	session   sdk.Session
	passed    bool
}

// admits reports whether the session may submit an operation. It may always log in, stay alive and end.
func (l *lobby) admits(op *sdk.Op) bool {
	switch op.Kind {
	case sdk.OpAuth, sdk.OpSASL, sdk.OpPing, sdk.OpCloseSession:
		return true
	}
	if session, ok := l.session.(identified); ok && !l.passed {
		l.passed = slices.ContainsFunc(session.Identities(), func(id sdk.Identity) bool {
			return vouchesFor(id) && (isVerified(id) || l.strangers.digest)
		})
	}
	if !l.passed {
		l.strangers.note()
	}
	return l.passed
}
