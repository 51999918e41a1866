package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli/profile"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// UsesSavedToken reports whether the command logs in with the token that 'grove login' has saved.
func (c *Connection) UsesSavedToken() bool {
	return c.profile.Name != "" && c.token != "" && c.sources["token"] == fromProfile
}

// UsePassword lets the next sessions log in with a password in place of the token.
func (c *Connection) UsePassword(user, password string) {
	c.user, c.token = user+":"+password, ""
}

// ConnectionOf returns the connection that a profile describes, without flags and variables.
func ConnectionOf(p profile.Profile) *Connection {
	env, flags := NewEnv(nil, io.Discard, io.Discard), pflag.NewFlagSet("", pflag.ContinueOnError)
	env.AddFlags(flags)
	env.Conn.settingsErr = env.Conn.apply(p, flags)
	return env.Conn
}

// DialProfile opens a session as another profile says. Of the command's flags and variables, only --timeout applies.
func (e *Env) DialProfile(ctx context.Context, name string) (*client.Client, error) {
	p, err := profile.Choose(name, "")
	if err != nil {
		return nil, err
	}
	conn := ConnectionOf(p)
	conn.completeServers()
	conn.Timeout = e.Conn.Timeout
	config, err := conn.ClientConfig()
	if err = cmp.Or(conn.refuseChroot(), err); err != nil {
		return nil, err
	}
	ctx, cancel := timeout.With(ctx, conn.Timeout)
	defer cancel()
	session, err := conn.Dial(ctx, config)
	if err != nil {
		return nil, conn.AdviseLogin(err)
	}
	return session, nil
}

// AdviseLogin extends the error of a command whose saved profile has no valid token any more, or that has found no
// server at the address which it has assumed or taken from a profile.
func (c *Connection) AdviseLogin(err error) error {
	name := c.profile.Name
	refused := errors.Is(err, ErrLoginRefused)
	switch {
	case c.UsesSavedToken() && errors.Is(err, sdk.ErrWrongLogin):
		return fmt.Errorf("%w; the token of the profile %s has expired or was revoked: run 'grove login --profile %[2]s'", err, name)
	case c.UsesSavedToken() && refused:
		return fmt.Errorf("%w; if the token of the profile %s has expired or was revoked, run 'grove login --profile %[2]s'", err, name)
	case name != "" && c.sources["tls-ca"] == fromProfile && errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w; if the operator has rotated the CA, run 'grove login --profile %s --tls-ca FILE' with the new ca.pem", err, name)
	case name != "" && c.user+c.token+c.sasl+c.auth == "" && (refused || errors.Is(err, sdk.CodeAuthRequired)):
		return fmt.Errorf("%w; run 'grove login --profile %s'", err, name)
	case name == "" && c.bareHost != "" && IsUnreachable(err) && strings.Contains(err.Error(), ":"+parse.PlainPort):
		return fmt.Errorf("%w; if the server speaks TLS, run 'grove login %s', or add --tls for the port %s", err, c.bareHost, parse.SecurePort)
	case c.sources["server"] == fromProfile && isConnectionFailure(err):
		return fmt.Errorf("%w; the profile %s has chosen the server: --server selects another", err, cmp.Or(name, c.profile.File))
	}
	return err
}

func isConnectionFailure(err error) bool {
	return IsUnreachable(err) || IsDown(err) || errors.Is(err, client.ErrNoSession) || errors.As(err, new(*tls.CertificateVerificationError))
}
