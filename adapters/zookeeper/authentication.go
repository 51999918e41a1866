package zookeeper

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/clientip"
	"github.com/grove-coordination/grove/adapters/zookeeper/kerberos"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// The schemes that a connection can be made to prove.
const (
	schemeDigest = sdk.SchemeDigest
	schemeSASL   = "sasl"
	schemeX509   = "x509"
)

// Schemes are the ones that Config.Require can ask for.
func Schemes() []string { return []string{schemeDigest, schemeSASL, schemeX509} }

// errAuthRequired is why a connection ends that asked for something before it had proved who it is.
var errAuthRequired = errors.New("the client did not authenticate")

// authentication has what a connection has to prove before it is served, and its login by SASL. The reader alone uses it.
type authentication struct {
	require sdk.Requirement
	proved  bool // the client has met it
	lenient bool // a login by SASL that failed is as none
	begin   func(token []byte) exchange
	login   exchange // nil before the first token
	user    string   // the last name of the scheme sasl that the client has proved, for the log
}

// exchange is a login by one mechanism of SASL. The user is "" until the client has proved who it is.
type exchange interface {
	Step(token []byte) (answer []byte, user string, err error)
}

func newAuthentication(cfg *Config, known *atomic.Pointer[accounts], address string) authentication {
	require := sdk.Requirement{Schemes: cfg.Require}
	return authentication{
		require: require, proved: require.Admits(nil), lenient: cfg.AllowFailedSASL && len(cfg.Require) == 0,
		begin: func(token []byte) exchange { return mechanism(known.Load(), cfg.Accounts, address, token) },
	}
}

var errNoKerberos = fmt.Errorf("%w: the client wants to log in by Kerberos, and this server has no keytab", sasl.ErrFailed)

// mechanism is the one that the client has chosen: only with Kerberos it speaks first.
func mechanism(known *accounts, ofCluster sasl.Accounts, address string, token []byte) exchange {
	const ticket = 0x60 // how a token of GSSAPI begins
	switch {
	case len(token) == 0 || token[0] != ticket:
		return known.users.BeginWith(ofCluster)
	case known.keys == nil:
		return refusal{errNoKerberos}
	}
	return known.keys.Begin(address)
}

// refusal is the exchange of a mechanism that the server does not have.
type refusal struct{ why error }

func (r refusal) Step([]byte) ([]byte, string, error) { return nil, "", r.why }

// accept takes note of identities that the client has proved.
func (a *authentication) accept(who ...sdk.Identity) {
	a.proved = a.proved || a.require.Admits(who)
	for _, id := range who {
		if id.Scheme == schemeSASL {
			a.user = id.ID
		}
	}
}

// acceptLinks takes note of the account to which the address or the certificate of a client is linked.
func (a *authentication) acceptLinks(ctx context.Context, host sdk.Host, seen []sdk.Identity) {
	for i := 0; i < len(seen) && !a.proved; i++ {
		who, err := sdk.LinkedLogin(ctx, host, seen[i]) // after most errors the client must log in
		a.accept(who...)
		if errors.Is(err, sdk.ErrNotServing) { // a read-only session of a starting member, whose gate refuses a stranger itself
			a.proved = true
		}
	}
}

// lets reports whether the reader decodes a request of this kind now. The host's gate would refuse a stranger too, but
// ZooKeeper also closes the connection, even for a ping, and reads no long frame.
func (a *authentication) lets(kind sdk.OpKind) bool {
	return a.proved || kind == sdk.OpAuth || kind == sdk.OpSASL
}

// step carries a login by SASL on: from the client's token in op it makes what is to be submitted. The error says that
// it has failed; op then is what ZooKeeper does about it.
func (a *authentication) step(op *sdk.Op) error {
	if a.login == nil {
		a.login = a.begin(op.Data)
	}
	answer, user, err := a.login.Step(op.Data)
	switch {
	case err == nil && user == "":
		*op = sdk.Op{Kind: sdk.OpSASL, Data: answer}
	case err == nil:
		*op = sdk.Op{Kind: sdk.OpSASL, Data: answer, Who: sdk.Identity{Scheme: schemeSASL, ID: user}}
		if password, ok := a.login.(*sasl.Exchange); ok && password.Credential() != "" {
			op.Who = sdk.Identity{Scheme: sdk.SchemeCredential, ID: password.Credential()} // the session adds the name
		}
		a.accept(sdk.Identity{Scheme: schemeSASL, ID: user})
	case a.lenient:
		*op = sdk.Op{Kind: sdk.OpSASL}
	case slices.Contains(a.require.Schemes, schemeSASL):
		refuse(op, sdk.CodeAuthRequired)
	default:
		refuse(op, sdk.CodeAuthFailed)
	}
	return err
}

// refuse makes op one that is answered in its turn with nothing but a code.
func refuse(op *sdk.Op, code sdk.Code) { *op = sdk.Op{Kind: sdk.OpError, Version: int32(code)} }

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

// identities are what the connection has proved by itself: where it comes from, and the subject of a client certificate
// that was verified. It is called after the first frame, so TLS has shaken hands.
func (c *conn) identities() []sdk.Identity {
	who := clientip.Identities(c.socket.RemoteAddr().String())
	socket, ok := c.socket.(*tls.Conn)
	if !ok {
		return who
	}
	chains := socket.ConnectionState().VerifiedChains
	if len(chains) == 0 {
		return who
	}
	if name := Subject(chains[0][0].RawSubject); name != "" {
		subject := sdk.Identity{Scheme: schemeX509, ID: name}
		c.auth.accept(subject)
		who = append(who, subject)
	}
	return who
}
