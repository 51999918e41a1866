package cluster

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/sdk"
)

// Cluster is the NATS cluster as one of its servers sees it. It lasts for one run of that server.
type Cluster struct {
	self       string   // the id of this member
	others     []string // the ids of the other members when the server started
	server     *embedded.Server
	routes     *routes
	roll       *roll
	provided   bool // Member.Provide has succeeded
	stopping   bool // all members stop JetStream
	companion  companion
	departures departures
	unrouted   absence       // of a route to a running member that this server does not dial
	banned     absence       // of a connected member from the meta group that this server leads
	stuck      time.Duration // how long the meta group has lacked its voters; counts checks, so that a pause deletes nothing
	host       sdk.Host
	log        *slog.Logger

	firstLack func() time.Time // returns when NATS first lacked servers for a stream: the time of its first call
}

func newCluster(c Config, self string, others []string) *Cluster {
	routes := newRoutes(self, c.Relay, c.Host, c.Log)
	if c.CheckLogins != nil {
		routes.checkLogins = c.CheckLogins
	}
	return &Cluster{
		self: self, others: others, routes: routes, host: c.Host, log: c.Log,
		firstLack: sync.OnceValue(time.Now),
	}
}

// start starts the server and its routes, and answers roll calls.
func (c *Cluster) start(config embedded.Config, member Config) (err error) {
	d := dirs(config.StoreDir)
	routed := c.others
	if !config.Rest || len(routed) < 2 { // nats-server wants a route, and two for a new cluster; it gives up one to itself
		routed = append([]string{c.self}, routed...)
	}
	c.server, err = embedded.Start(config, c.log, func(o *server.Options) error {
		o.StoreDir = d.clustered()
		return c.routes.configure(o, routed)
	})
	if err != nil {
		c.Close()
		return err
	}
	conn, err := c.server.ConnectAsPublisher(nats.NoEcho(), nats.Timeout(formTimeout))
	if err == nil {
		self := presence{ID: c.self, Awake: !config.Rest, Ready: !config.Rest, Joined: !config.Rest, Own: d.hasStandaloneStreams()}
		c.roll, err = newRoll(conn, member, self)
	}
	if err == nil {
		err = c.acceptAccounts(conn)
	}
	if err != nil {
		conn.Close() // accepts nil
		c.server.Stop()
		c.Close()
		return err
	}
	c.routes.awake.Store(!config.Rest)
	c.routes.start(c.server.NATS.ClusterAddr().String())
	return nil
}

// Close ends the routes to the other servers.
func (c *Cluster) Close() {
	if c.roll != nil {
		c.roll.conn.Close()
	}
	c.companion.stop()
	c.routes.close()
}

// connected returns those of some members to whose servers this one has a route.
func (c *Cluster) connected(members []string) []string {
	routes, err := c.server.NATS.Routez(nil)
	return slices.DeleteFunc(slices.Clone(members), func(id string) bool {
		return err != nil || !slices.ContainsFunc(routes.Routes, func(route *server.RouteInfo) bool { return route.RemoteName == id })
	})
}

// Servers returns this member, and the others to whose servers it has a route. It returns none if this server is no member.
func (c *Cluster) Servers(ctx context.Context) []string {
	status, _ := c.host.Status(ctx) // without one, no member is known
	others, ok := otherMembers(status)
	if !ok {
		return nil
	}
	return append(c.connected(others), c.self)
}

// callRoll calls the roll of the connected members.
func (c *Cluster) callRoll(ctx context.Context) attendance {
	status, _ := c.host.Status(ctx) // without one, no other member is known
	others, _ := otherMembers(status)
	return c.roll.call(ctx, c.connected(others))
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
	if c.departures.handsOver(c.server, r, time.Now()) {
		return nil
	}
	// A follower bans for five minutes the servers that it has known and its leader has not. A former leader bans none of them.
	c.banned.note(r.leader != peerID(c.self) || len(c.connected(r.members))+1 >= len(c.Servers(ctx)), time.Now())
	if len(r.former) == 0 && !c.banned.since.IsZero() && time.Since(c.banned.since) >= quietWait {
		var reply server.ApiResponse
		return c.systemRequest(ctx, server.JSApiLeaderStepDown, nil, &reply, &reply)
	}
	return c.removeFormerMembers(ctx, r, len(status.Members))
}

// hasLeader reports whether the NATS cluster has a leader.
func (c *Cluster) hasLeader() bool {
	info, err := c.server.NATS.Jsz(nil)
	return err == nil && info.Meta != nil && info.Meta.Leader != ""
}
