package peer

import (
	"context"
	"io"
	"net"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// mostClients is the longest list of clients that a node reads, in bytes.
const mostClients = 64 << 20

// Clients asks whichever node answers at an address who its clients are.
//
// Deprecated: Use ClientsOf, which checks who answers.
func (p *Port) Clients(ctx context.Context, addr string) ([]byte, error) {
	return p.ClientsOf(ctx, cluster.Member{Addr: addr})
}

// ClientsOf asks a member who its clients are. The answer is in the words of the state machine. A member of the first
// release closes the connection without an answer.
func (p *Port) ClientsOf(ctx context.Context, m cluster.Member) ([]byte, error) {
	conn, err := p.dial(ctx, kindClients, m, greetTimeout)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	return io.ReadAll(io.LimitReader(conn, mostClients))
}

func (p *Port) serveClients(conn net.Conn) {
	defer conn.Close()
	if p.handlers.Clients != nil && conn.SetDeadline(time.Now().Add(answerTimeout)) == nil {
		_, _ = conn.Write(p.handlers.Clients()) // when this fails the other node has given up
	}
}
