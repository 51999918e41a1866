package cluster

import (
	"net"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

// closedRoute is a route that nats-server has closed while it reads its login.
type closedRoute struct{ server.ClientAuthentication }

func (closedRoute) RemoteAddress() net.Addr { return nil }

func TestClosedRouteIsRefused(t *testing.T) {
	if new(routes).Check(closedRoute{}) {
		t.Error("a route without a connection is accepted")
	}
}
