package server

import (
	"context"
	"log/slog"

	"github.com/grove-coordination/grove/cmd/internal/access/logins"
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
	for _, frontend := range []string{"zookeeper", "http", "admin"} {
		guard.Expect(frontend, sdk.MechanismPassword, sdk.MechanismToken)
	}
	return guard
}

// frontendGuard is the guard as the frontends get it. The core passes the logins of accounts through the guard itself.
type frontendGuard struct {
	sdk.LoginGuard
	node *core.Node
}

// AdmitPassword implements sdk.LoginGuard. It leaves an OpAuth for an account to the core, so that it counts once.
func (g frontendGuard) AdmitPassword(ctx context.Context, attempt sdk.LoginAttempt) error {
	if attempt.Mechanism == sdk.MechanismDigest && isAccount(g.node, attempt.User) {
		return nil
	}
	return g.LoginGuard.AdmitPassword(ctx, attempt)
}

func isAccount(node *core.Node, user string) bool {
	_, exists := node.SASLSecrets(user)
	return exists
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
