package failover

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// A server that is killed cannot say that it leaves, and nats-server takes it for running for up to four more minutes.
// Meanwhile it places new ordered consumers there.

const (
	// shutdownSubject is the subject on which a server tells the others that it stops. Its next statistics undo that.
	shutdownSubject = "$SYS.SERVER.%s.SHUTDOWN"
	absentTime      = 5 * time.Minute // after which nats-server has noticed by itself
)

// neighbour is another server, and since when this one has a route to it or has none.
type neighbour struct {
	id, name string
	since    time.Time
}

// neighbours knows to which servers this one has a route, and has had one.
type neighbours struct {
	server *server.Server
	system *nats.Conn

	present   map[string]neighbour // by the id of the server's run
	absent    map[string]neighbour // by name
	announced time.Time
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
			gone, n.absent[other.name], n.announced = append(gone, other), neighbour{id, other.name, now}, time.Time{}
		}
	}
	for _, other := range n.present {
		delete(n.absent, other.name)
	}
	return gone, come
}

// announce says for each absent server that it has stopped, if this one leads the NATS cluster. It reports whether it has
// just begun to: the announcement then needs a moment to take effect.
func (n *neighbours) announce(now time.Time) (first bool) {
	if !n.server.JetStreamIsLeader() {
		n.announced = time.Time{}
		return false
	}
	if now.Sub(n.announced) < calmInterval {
		return false
	}
	first, n.announced = n.announced.IsZero(), now
	for name, a := range n.absent {
		if now.Sub(a.since) > absentTime {
			delete(n.absent, name)
		} else if text, err := json.Marshal(server.ServerInfo{Name: name}); err == nil {
			_ = n.system.Publish(fmt.Sprintf(shutdownSubject, a.id), text) // fails only when the server stops
		}
	}
	return first
}
