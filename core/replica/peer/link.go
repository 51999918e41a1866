package peer

import (
	"context"
	"net"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// A link is a connection between the frontends of two nodes. The port writes its greeting, and they write the rest.

// LinkTo opens a link to a member. A member that takes no links closes it.
func (p *Port) LinkTo(ctx context.Context, to cluster.Member) (net.Conn, error) {
	return p.dial(ctx, kindLink, to, greetTimeout)
}

// Link opens a link to whichever node answers at an address.
//
// Deprecated: Use LinkTo, which checks who answers.
func (p *Port) Link(ctx context.Context, addr string) (net.Conn, error) {
	return p.LinkTo(ctx, cluster.Member{Addr: addr})
}

func (p *Port) serveLink(conn net.Conn) {
	defer conn.Close()
	if p.handlers.Link != nil && conn.SetDeadline(time.Time{}) == nil {
		p.handlers.Link(conn)
	}
}
