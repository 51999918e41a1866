package plugins

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
)

// strangers finds out whether a plugin's client has yet to log in, if the server requires a login. The grant as:world:anyone
// exempts a plugin. The host's gate then refuses the operations of that client's session.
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

// loggedIn reports whether a login has proved who the client of a claim is, or the grant lets the plugin vouch for that.
func (s *strangers) loggedIn(grant Grant, c claim) bool {
	trusted := slices.DeleteFunc(slices.Clone(c.who), func(id sdk.Identity) bool {
		return !grant.mayBe(id) && !slices.Contains(c.proved, id) && (!s.digest || id.Scheme != sdk.SchemeDigest)
	})
	return sdk.Requirement{Named: true, AnyDigest: true}.Admits(trusted)
}

// mustLogIn reports whether a claim is that of a stranger whom the server refuses.
func (s *strangers) mustLogIn(ctx context.Context, grant Grant, c claim) (bool, error) {
	refused, err := s.refused(ctx)
	return refused && !s.loggedIn(grant, c), err
}

// admit returns the identities for a call that needs no session, or refuses a stranger. A client that only its address
// lets in gets the credential of that link, so the call ends with the link.
func (s *strangers) admit(ctx context.Context, grant Grant, c claim) ([]sdk.Identity, error) {
	if must, err := s.mustLogIn(ctx, grant, c); err != nil || !must {
		return c.who, err
	}
	if at := slices.IndexFunc(c.who, func(id sdk.Identity) bool { return id.Scheme == "ip" }); at >= 0 && grant.mayBe(c.who[at]) {
		if linked, err := sdk.LinkedLogin(ctx, s.host, c.who[at]); err != nil || linked != nil {
			return slices.Concat(c.who, linked), err
		}
	}
	s.note()
	return nil, sdk.CodeAuthRequired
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
