package cluster

import (
	"crypto/rand"
	"net/url"

	"github.com/nats-io/nats-server/v2/server"
)

// companion gives the last server of a NATS cluster a route. Nats-server does not run its raft groups before it has one, so
// that server would never store a message again after a restart. The companion is a second server in the same process.
// It has no JetStream, and so no vote, and no client knows its passwords. One goroutine at a time uses it.
type companion struct {
	server *server.Server // nil while it does not run
}

// start starts the companion with a route to an address, unless it is running.
func (c *companion) start(route *url.URL) (err error) {
	if c.server != nil {
		return nil
	}
	options := &server.Options{
		ServerName: "companion-" + rand.Text(), NoSigs: true, NoLog: true, Routes: []*url.URL{route},
		Host: "127.0.0.1", Port: server.RANDOM_PORT, // nats-server opens no routes unless it listens for clients
		Authorization: rand.Text(), Cluster: clusterOptions(),
	}
	options.Cluster.NoAdvertise = true
	options.Cluster.Username, options.Cluster.Password = "nobody", rand.Text()
	if c.server, err = server.NewServer(options); err == nil {
		c.server.Start()
	}
	return err
}

// stop stops the companion if it is running.
func (c *companion) stop() {
	if c.server != nil {
		c.server.Shutdown()
		c.server.WaitForShutdown()
		c.server = nil
	}
}
