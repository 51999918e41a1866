package cluster

import (
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"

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

// routeLogin is the login of a route that admit does not expect, or no longer.
type routeLogin struct {
	server.ClientAuthentication
	password string
}

func (routeLogin) RemoteAddress() net.Addr       { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }
func (l routeLogin) GetOpts() *server.ClientOpts { return &server.ClientOpts{Password: l.password} }

func TestOnlyAWrongPasswordOfARouteIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		r := newRoutes("a", "", nil, slog.New(slog.NewTextHandler(&log, nil)))
		defer r.close()
		r.announced["b"] = "of b"
		if r.Check(routeLogin{password: "of b"}) || log.Len() > 0 {
			t.Errorf("a route that has ended is accepted, or logged: %s", &log)
		}
		if r.Check(routeLogin{password: "wrong"}) || r.Check(routeLogin{password: "wrong again"}) || strings.Count(log.String(), "WARN") != 1 {
			t.Errorf("a wrong password is accepted, or not logged once: %s", &log)
		}
	})
}
