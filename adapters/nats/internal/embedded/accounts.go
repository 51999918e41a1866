package embedded

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk"
)

// accountUser is the NATS user of every client with an account. JetStream's advisories show it to all clients.
const accountUser = "grove-account"

// Accounts admits the clients that log in to an account of Grove. Many goroutines use it at once.
type Accounts interface {
	// Admit checks the credentials of a client, and calls enter with the NATS account of its login. The errors of sdk.LogIn
	// keep their meaning. Accounts disconnects the client when its login ends.
	Admit(ctx context.Context, client uint64, c sdk.Credentials, enter func(*LoginAccount)) error
	// Has reports whether a client that is connected was admitted.
	Has(client uint64) bool
	// Close disconnects the clients. The server calls it before it stops.
	Close()
}

// saysNothing reports whether a client has sent no login of any kind.
func saysNothing(c server.ClientAuthentication) bool {
	said := c.GetOpts()
	return said.Username == "" && said.Password == "" && said.Token == "" && said.Nkey == ""
}

// admitAccount logs a client in to the account that it names, or without any login to that of its address. It returns
// sdk.ErrNoAccount if there is none. The Grove server logs, counts and delays a wrong password or token.
func (a authenticator) admitAccount(c server.ClientAuthentication) error {
	said := c.GetOpts()
	credentials := sdk.Credentials{
		User: said.Username, Secret: cmp.Or(said.Password, said.Token), Frontend: frontendName, Address: attemptOf(c).Address, AccountsOnly: true,
	}
	if saysNothing(c) && credentials.Address != "" {
		credentials.Link = sdk.Identity{Scheme: "ip", ID: credentials.Address}
	}
	if a.accounts == nil || credentials.Secret == "" && credentials.Link.ID == "" {
		return sdk.ErrNoAccount
	}
	ctx, cancel := context.WithTimeout(a.life, loginTimeout)
	defer cancel()
	err := a.accounts.Admit(ctx, c.GetID(), credentials, func(r *LoginAccount) {
		c.RegisterUser(&server.User{Username: accountUser, Account: r.account, Permissions: deny(nil, a.denied)})
	})
	if err != nil && !errors.Is(err, sdk.ErrNoAccount) && !errors.Is(err, sdk.ErrWrongLogin) {
		if a.life.Err() == nil && !errors.Is(err, sdk.ErrTooManyLogins) && a.log.mayWarn(time.Now()) {
			a.log.log.Warn("a NATS client cannot log in to its account now", "address", credentials.Address, "error", err)
		}
		a.postpone(c)
	}
	return err
}
