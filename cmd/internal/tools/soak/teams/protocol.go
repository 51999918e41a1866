package teams

import (
	"context"
	"crypto/tls"
	"errors"
	"time"
)

// callTimeout bounds a login, a read or a write.
const callTimeout = 10 * time.Second

// Server has the addresses of one server.
type Server struct{ ID, ZooKeeper, Etcd, HTTP, NATS, Plugin, MirrorFrontend string }

// login is what a client needs to connect.
type login struct {
	server       Server
	user, secret string      // the secret is a password or a token
	account      int         // to which the secret belongs; see team.account
	tls          *tls.Config // with a client certificate, which only etcd's port needs
}

// withoutCertificate returns settings with which only the account counts.
func (l login) withoutCertificate() *tls.Config {
	config := l.tls.Clone()
	config.Certificates = nil
	return config
}

// conn is a connection to one server. It never moves to another. One goroutine uses it.
type conn interface {
	// put sets the data of a node whose parent exists, and creates the node if it is missing.
	put(ctx context.Context, path string, data []byte) error

	// get returns the data of a node, or nil if it is missing. It sees the writes of this connection, and all that
	// were acknowledged before the connection was opened.
	get(ctx context.Context, path string) ([]byte, error)

	// watch calls seen with nil when the server has set the watch, and then with the new data of the node, until ctx or the
	// watch ends. If the protocol has patterns, it asks for the node of that name in every team's space.
	watch(ctx context.Context, path string, seen func(data []byte)) error

	close()
}

// searcher is a conn with more ways to read than get.
type searcher interface {
	// search returns the names of the reads that show a node or its data.
	search(ctx context.Context, path string) ([]string, error)
}

// protocol opens connections.
type protocol struct {
	name string
	open func(context.Context, login) (conn, error)
}

var natsProtocol = protocol{"nats", openNATS}

var protocols = []protocol{
	{"zookeeper", openZooKeeper}, {"keeper", openKeeper}, {"etcd", openEtcd}, {"http", openHTTP}, natsProtocol, {"plugin", openPlugin},
}

var errWatchEnded = errors.New("the server has ended the watch")
