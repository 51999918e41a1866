package cluster

import (
	"context"
	"errors"
	"net"
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

// fenceHeader makes an introduction a request to check the logins, and names all members that get it.
const fenceHeader = "Grove-Fence"

// Fence returns nil when this member and the connected ones have checked their logins (see package fence). They close their
// routes to all other members, which then check theirs when they connect again.
func (c *Cluster) Fence(ctx context.Context, account *embedded.StreamAccount) error {
	members := c.Servers(ctx)
	if len(members) == 0 {
		return errors.New("the members are unknown")
	}
	c.fenceLocally(members)
	return c.introduceTo(ctx, members, account, nats.Header{fenceHeader: members})
}

// fenceLocally does this member's part of Fence.
func (c *Cluster) fenceLocally(members []string) {
	c.routes.drop(func(member string) bool { return !slices.Contains(members, member) })
	c.routes.checkLogins()
}

// fenced is the other member's end of a route. The check waits for the first bytes, because that member knows the route by
// then, and includes it in each later Fence.
type fenced struct {
	net.Conn
	checkOnce func()
}

// Read implements net.Conn.
func (f fenced) Read(p []byte) (int, error) {
	n, err := f.Conn.Read(p)
	if n > 0 {
		f.checkOnce()
	}
	return n, err
}
