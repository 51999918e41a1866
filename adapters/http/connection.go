package http

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"

	"github.com/grove-coordination/grove/adapters/internal/clientip"
	"github.com/grove-coordination/grove/sdk"
)

// Between its requests, a connection costs so many bytes for its goroutine, its buffers and a header that has partly
// arrived.
const (
	connectionCost = 32 << 10 // with a header of usualHeader bytes
	usualHeader    = 4 << 10
	headerFactor   = 16 // for each further byte, because a short line takes an entry in a map
)

// listener admits each connection at the gate.
type listener struct {
	net.Listener
	host sdk.Host
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	client := l.host.Admit(frontend, clientip.Of(conn.RemoteAddr().String()), func(error) { _ = conn.Close() })
	return &connection{Conn: conn, client: client, hold: client.Hold()}, nil
}

// connection counts against the budget while the server waits for the header of a request. From then on the request counts.
type connection struct {
	net.Conn
	client sdk.Client

	mu      sync.Mutex // guards the fields below
	hold    sdk.Hold
	active  bool // a request is under way
	arrived int  // bytes since the last one
}

// connectionKey finds the connection in the context of a request.
type connectionKey struct{}

// withConnection is the server's ConnContext.
func withConnection(ctx context.Context, conn net.Conn) context.Context {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	return context.WithValue(ctx, connectionKey{}, conn)
}

// Read implements net.Conn. It pays for a long header before net/http parses it.
func (c *connection) Read(into []byte) (int, error) {
	n, err := c.Conn.Read(into)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.active || err != nil {
		return n, err
	}
	if c.arrived += n; c.arrived <= usualHeader {
		return n, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), headerTimeout)
	defer cancel()
	return n, c.hold.Set(ctx, sdk.ForRequest, connectionCost+headerFactor*min(c.arrived-usualHeader, headerLimit))
}

// NetConn returns the socket, so that a hook of Config.TLS can see whether the client still waits.
func (c *connection) NetConn() net.Conn { return c.Conn }

// CloseWrite lets net/http end an answer before it closes a connection with unread bytes, which could destroy the answer.
func (c *connection) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// changeState is the server's ConnState for this connection.
func (c *connection) changeState(state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.active, c.arrived = state == http.StateActive, 0
	switch state { // a small hold fails only when the connection is closed
	case http.StateClosed:
		c.client.Close()
	case http.StateActive:
		_ = c.hold.Set(context.Background(), sdk.ForRequest, 0)
	default:
		_ = c.hold.Set(context.Background(), sdk.ForRequest, connectionCost)
	}
}
