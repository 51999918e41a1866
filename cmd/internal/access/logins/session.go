package logins

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

// GuardSession returns a session that passes the passwords of its client through guard. It is for the sessions of plugins,
// which cannot call the server's guard themselves. login is the one with which the session was opened.
func GuardSession(session sdk.Session, login sdk.Login, guard sdk.LoginGuard) sdk.Session {
	s := &guardedSession{Session: session, guard: guard, frontend: login.Frontend}
	for _, identity := range login.Identities {
		if identity.Scheme == "ip" {
			s.address = identity.ID
		}
	}
	return s
}

type guardedSession struct {
	sdk.Session
	guard             sdk.LoginGuard
	frontend, address string
}

// Submit implements [sdk.Session]. It answers a login that the guard refuses with CodeConnectionLoss, at
// which clients try again.
func (s *guardedSession) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	switch err := sdk.AdmitAuth(ctx, s.guard, s.frontend, s.address, op); {
	case errors.Is(err, sdk.ErrTooManyLogins):
		op = &sdk.Op{Kind: sdk.OpError, Version: int32(sdk.CodeConnectionLoss)}
	case err != nil:
		return err
	}
	return s.Session.Submit(ctx, cookie, op)
}

// AuditRefusal implements [sdk.Auditor].
func (s *guardedSession) AuditRefusal(op *sdk.Op, refusal sdk.Rejection) {
	if auditor, ok := s.Session.(sdk.Auditor); ok {
		auditor.AuditRefusal(op, refusal)
	}
}
