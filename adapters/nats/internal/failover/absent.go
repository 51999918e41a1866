package failover

import (
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// A server that is killed cannot say that it leaves, and nats-server takes it for running for up to four more minutes.
// Meanwhile it places new ordered consumers there.

const absentTime = 5 * time.Minute // after which nats-server has noticed by itself

// neighbour is another server, and since when this one has a route to it or has none.
type neighbour struct {
	id, name string
	since    time.Time
}

// neighbours knows to which servers this one has a route, and has had one.
type neighbours struct {
	server *server.Server
	system *nats.Conn

	present map[string]neighbour // by the id of the server's run
	absent  map[string]neighbour // by name
	marked  time.Time
}

// look returns the servers that have gone since the last look, and reports whether one has come.
func (n *neighbours) look(now time.Time) (gone []neighbour, come bool) {
	routes, err := n.server.Routez(nil)
	if err != nil {
		return nil, false
	}
	before := n.present
	n.present = map[string]neighbour{}
	for _, route := range routes.Routes {
		_, known := before[route.RemoteID]
		n.present[route.RemoteID], come = neighbour{route.RemoteID, route.RemoteName, route.Start}, come || !known
	}
	for id, other := range before {
		if _, stays := n.present[id]; !stays {
			gone, n.absent[other.name], n.marked = append(gone, other), neighbour{id, other.name, now}, time.Time{}
		}
	}
	for _, other := range n.present {
		delete(n.absent, other.name)
	}
	return gone, come
}

// mark makes this server count the absent ones as stopped, again and again, because late statistics undo that. It reports
// whether one of them is new: the mark then needs a moment to take effect.
func (n *neighbours) mark(now time.Time) (first bool) {
	if now.Sub(n.marked) < calmInterval {
		return false
	}
	first, n.marked = n.marked.IsZero(), now
	for name, a := range n.absent {
		if now.Sub(a.since) > absentTime {
			delete(n.absent, name)
		} else {
			_ = embedded.MarkAbsent(n.system, name) // fails only when the server stops
		}
	}
	return first
}
