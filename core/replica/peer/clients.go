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
	return p.readList(ctx, kindClients, m)
}

// readList returns all that a member sends on a connection of this kind.
func (p *Port) readList(ctx context.Context, kind byte, m cluster.Member) ([]byte, error) {
	conn, err := p.dial(ctx, kind, m, greetTimeout)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	return io.ReadAll(io.LimitReader(conn, mostClients))
}

// serveList sends what list returns, unless list is nil.
func serveList(conn net.Conn, list func() []byte) {
	defer conn.Close()
	if list != nil && conn.SetDeadline(time.Now().Add(answerTimeout)) == nil {
		_, _ = conn.Write(list()) // when this fails the other node has given up
	}
}
