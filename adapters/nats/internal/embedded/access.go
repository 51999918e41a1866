package embedded

import (
	"fmt"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
)

// access holds the logins of a server. The adapter's keys are created for each start and never leave the process.
type access struct {
	publisher nkeys.KeyPair // may do everything
	service   nkeys.KeyPair // has the permissions of a client
	system    nkeys.KeyPair // belongs to the system account
	clients   logins
}

// newAccess reads the users and creates the adapter's keys.
func newAccess(c Config) (a access, err error) {
	if a.clients, err = c.logins(); err != nil {
		return a, err
	}
	for _, pair := range []*nkeys.KeyPair{&a.publisher, &a.service, &a.system} {
		if *pair, err = nkeys.CreateUser(); err != nil {
			return a, fmt.Errorf("embedded server: key: %w", err)
		}
	}
	return a, nil
}

// ConnectAsPublisher opens a connection that may publish changes, write to buckets and alter streams.
func (s *Server) ConnectAsPublisher(options ...nats.Option) (*nats.Conn, error) {
	return s.connect(s.access.publisher, append(slices.Clip(options), nats.CustomInboxPrefix(publisherInbox)))
}

// ConnectAsService opens a connection with the permissions of a client. The adapter answers requests on it, so that a
// request cannot have its reply published among the changes.
func (s *Server) ConnectAsService(options ...nats.Option) (*nats.Conn, error) {
	return s.connect(s.access.service, options)
}

// ConnectAsSystem opens a connection to the system account, which may change the servers of a NATS cluster. It needs
// [Config.SystemAccount].
func (s *Server) ConnectAsSystem() (*nats.Conn, error) { return s.connect(s.access.system, nil) }

func (s *Server) connect(key nkeys.KeyPair, options []nats.Option) (*nats.Conn, error) {
	login := []nats.Option{nats.InProcessServer(s.Server), nats.Nkey(publicKey(key), key.Sign)}
	return nats.Connect("", slices.Concat(options, login)...)
}

func publicKey(pair nkeys.KeyPair) string {
	public, err := pair.PublicKey()
	if err != nil {
		panic(fmt.Sprintf("nats: a key that was just made has no public half: %v", err))
	}
	return public
}

// apply adds the users to the options. Only the publisher may publish changes, write to buckets and alter streams. The other
// users may do everything else, unless their own permissions are narrower.
func (a access) apply(c Config, o *server.Options) {
	denied := deniedToClients(c)
	o.NoAuthUser = a.clients.anonymous
	o.Nkeys = []*server.NkeyUser{{Nkey: publicKey(a.publisher)}, {Nkey: publicKey(a.service), Permissions: deny(nil, denied)}}
	if c.SystemAccount {
		a.addSystemAccount(o)
	}
	for _, user := range a.clients.nkeys {
		o.Nkeys = append(o.Nkeys, &server.NkeyUser{
			Nkey: user.Nkey, Permissions: deny(user.Permissions, denied), AllowedConnectionTypes: user.AllowedConnectionTypes,
		})
	}
	for _, user := range a.clients.users {
		o.Users = append(o.Users, &server.User{
			Username: user.Username, Password: user.Password, Permissions: deny(user.Permissions, denied),
			AllowedConnectionTypes: user.AllowedConnectionTypes,
		})
	}
}

// addSystemAccount adds the system account and the adapter's login to it. With a system account and no other one,
// nats-server admits clients without a login, unless the options have an authorization block.
func (a access) addSystemAccount(o *server.Options) {
	if err := o.ProcessConfigString("authorization {}"); err != nil {
		panic(fmt.Sprintf("nats: an empty authorization block is refused: %v", err))
	}
	system := server.NewAccount(server.DEFAULT_SYSTEM_ACCOUNT)
	o.Accounts, o.SystemAccount = []*server.Account{system}, system.Name
	o.Nkeys = append(o.Nkeys, &server.NkeyUser{Nkey: publicKey(a.system), Account: system})
}
