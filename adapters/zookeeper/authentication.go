package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/sdk"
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
