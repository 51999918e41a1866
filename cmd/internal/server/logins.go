package server

import (
	"context"
	"log/slog"

	"github.com/grove-coordination/grove/cmd/internal/logins"
	"github.com/grove-coordination/grove/cmd/internal/server/credentials"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// newLoginGuard returns the guard for the logins at all frontends but the embedded NATS server, whose process has its own.
func newLoginGuard(known *credentials.Store, log *slog.Logger) *logins.Guard {
	guard := logins.New(func() *slog.Logger { return log }, known.WrongPassword)
	guard.Expect("zookeeper", sdk.MechanismDigest, sdk.MechanismSASL, sdk.MechanismKerberos, sdk.MechanismCertificate)
	guard.Expect("http", sdk.MechanismBasic, sdk.MechanismCertificate)
	guard.Expect("admin", sdk.MechanismBasic)
	return guard
}

// pluginHost is the core as the plugins get it: the passwords of their clients pass through the guard.
type pluginHost struct {
	*core.Node
	guard sdk.LoginGuard
}

// Open implements sdk.Host.
func (h pluginHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := h.Node.Open(ctx, login)
	if err != nil {
		return nil, err
	}
	return logins.GuardSession(session, login, h.guard), nil
}
