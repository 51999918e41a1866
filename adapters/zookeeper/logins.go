package zookeeper

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/zookeeper/kerberos"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/sdk"
)

// accounts holds what a server needs to check a login by SASL.
type accounts struct {
	users *sasl.Server
	keys  *kerberos.Server // nil without a keytab
}

// SetUsers replaces Config.Users and Config.Kerberos for the logins that begin from now on. It may be called at any time.
func (s *Server) SetUsers(users []sasl.User, keys *kerberos.Server) {
	s.accounts.Store(&accounts{users: sasl.NewServer(users), keys: keys})
}

// refusalTime is how long a client of a server without Config.Logins waits for the refusal of its login. Some clients, such
// as kazoo, report a timeout in place of the refusal if it comes before their program has noticed the connection.
const refusalTime = 200 * time.Millisecond

// admitDigest returns false if the connection must be closed instead of carrying out an OpAuth.
func (c *conn) admitDigest(ctx context.Context, op *sdk.Op) bool {
	guard := c.server.cfg.Logins
	return guard == nil || sdk.AdmitAuth(ctx, guard, c.server.Name(), c.address, op) == nil
}

// admitSASL reports a login by SASL that is over, with the reason if it has failed. It returns false if the connection must
// be closed without an answer.
func (c *conn) admitSASL(ctx context.Context, failure error) bool {
	if failure != nil {
		c.server.stats.FailedLogins.Add(1)
	}
	if guard := c.server.cfg.Logins; guard != nil {
		attempt := sdk.LoginAttempt{
			Frontend: c.server.Name(), Mechanism: sdk.MechanismKerberos, Address: c.address, Resumed: c.resumed, Optional: c.auth.lenient,
		}
		if password, ok := c.auth.login.(*sasl.Exchange); ok {
			attempt.Mechanism, attempt.User = sdk.MechanismSASL, password.ClaimedUser()
		}
		return guard.Admit(ctx, attempt, failure) == nil
	}
	if failure != nil {
		c.server.complain(ctx, c, "login refused", failure)
		sleep.For(ctx, refusalTime)
	}
	return true
}

// loginOutcome is the session's answer to an OpAuth or an OpSASL.
type loginOutcome struct {
	code sdk.Code
	who  []sdk.Identity // that an OpAuth has proved
}

// confirmSASL checks a password again when the session has its identity. A reload, or a new account with the user's name,
// ends only the sessions that have the identity by then.
func (c *conn) confirmSASL() error {
	login := c.unconfirmed
	if c.unconfirmed = nil; login != nil && !c.server.accounts.Load().users.Accepts(login) {
		return sdk.ErrRevoked
	}
	return nil
}
