package cluster

import (
	"context"
	"log/slog"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/sdk"
)

// Cluster is the NATS cluster as one of its servers sees it. It lasts for one run of that server.
type Cluster struct {
	self      string   // the id of this member
	others    []string // the ids of the other members when the server started
	server    *embedded.Server
	routes    *routes
	companion companion
	host      sdk.Host
	log       *slog.Logger
}

func newCluster(c Config, self string, others []string) *Cluster {
	return &Cluster{self: self, others: others, routes: newRoutes(self, c.Relay, c.Host, c.Log), host: c.Host, log: c.Log}
}

// start starts the server and its routes. Advertise says whether the other servers may tell their clients its address.
func (c *Cluster) start(config embedded.Config, advertise bool) (err error) {
	c.server, err = embedded.Start(config, c.log, func(o *server.Options) error {
		o.StoreDir = dirs(config.StoreDir).clustered()
		err := c.routes.configure(o, c.others)
		o.Cluster.NoAdvertise = !advertise
		return err
	})
	if err != nil {
		c.Close()
		return err
	}
	c.routes.start(c.server.ClusterAddr().String())
	return nil
}

// Close ends the routes to the other servers.
func (c *Cluster) Close() {
	c.companion.stop()
	c.routes.close()
}

// followMembers adapts the NATS cluster to the members.
func (c *Cluster) followMembers(ctx context.Context, status sdk.Status) error {
	r, ok := c.roster(status)
	if !ok {
		return nil
	}
	// A removed server that still runs finds no leader, and answers every request to JetStream with that error.
	c.routes.drop(func(id string) bool { return !isMember(status, id) && !slices.Contains(r.former, peerID(id)) })
	if !r.last() {
		c.companion.stop()
	} else if err := c.companion.start(c.routes.url(c.routes.address)); err != nil {
		return err
	}
	return c.removeFormerMembers(ctx, r, len(status.Members))
}

// hasLeader reports whether the NATS cluster has a leader.
func (c *Cluster) hasLeader() bool {
	info, err := c.server.Jsz(nil)
	return err == nil && info.Meta != nil && info.Meta.Leader != ""
}
