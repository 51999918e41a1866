package embedded

import (
	"cmp"
	"errors"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// OpenStore gives access to the streams in c.StoreDir. It starts a server that listens on no port and needs no login, and
// connects to it. The caller must hold the lock of the folder, and must call stop.
func OpenStore(c Config) (conn *nats.Conn, stop func(), err error) {
	options, err := c.options()
	if err != nil {
		return nil, nil, err
	}
	options.ServerName, options.DontListen = "grove-old", true
	logins := new(byName)
	options.CustomClientAuthentication = logins
	ns, err := server.NewServer(options)
	if err != nil {
		return nil, nil, err
	}
	shutdown := func() { ns.Shutdown(); ns.WaitForShutdown() }
	logins.server = ns
	registerBeforeStart(ns, StoredStreamAccounts(c.StoreDir))
	ns.Start()
	if !ns.ReadyForConnections(startTimeout) {
		shutdown()
		return nil, nil, errors.New("the server with the old streams does not start")
	}
	if conn, err = nats.Connect("", nats.InProcessServer(ns)); err != nil {
		shutdown()
		return nil, nil, err
	}
	return conn, func() { conn.Close(); shutdown() }, nil
}

// ConnectToStoredAccount opens a connection to a stream account, at the server of a connection from OpenStore. It ends with
// that server.
func ConnectToStoredAccount(store *nats.Conn, id int64) (*nats.Conn, error) {
	return nats.Connect("", nats.InProcessServer(store.Opts.InProcessServer), nats.Name(StreamAccountName(id)), nats.NoReconnect(), nats.Timeout(loginTimeout))
}

// byName logs each connection in to the account of its name, or without one to the global account.
type byName struct{ server *server.Server }

// Check implements server.Authentication.
func (b *byName) Check(c server.ClientAuthentication) bool {
	account, err := b.server.LookupAccount(cmp.Or(c.GetOpts().Name, server.DEFAULT_GLOBAL_ACCOUNT))
	if err == nil {
		c.RegisterUser(&server.User{Account: account})
	}
	return err == nil
}
