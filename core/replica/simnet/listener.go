package simnet

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"sync"
)

var _ net.Listener = (*Listener)(nil)

// Listener is one node's listener, and dials for it too.
type Listener struct {
	network  *Network
	name     string
	incoming chan net.Conn
	closed   chan struct{} // accepts no more connections
	dead     chan struct{} // and dials none
	once     sync.Once
}

// port is that of every address: nodes differ by their hosts.
const port = "2888"

// Addr is the address of a node.
func Addr(name string) string { return net.JoinHostPort(name, port) }

// Listen makes the listener of a node. It replaces an older one of the same name.
func (n *Network) Listen(name string) *Listener {
	l := &Listener{network: n, name: name, incoming: make(chan net.Conn), closed: make(chan struct{}), dead: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[name] = l
	return l
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return address(Addr(l.name)) }

type address string

func (address) Network() string  { return "simnet" }
func (a address) String() string { return string(a) }

// DialContext connects to another node, as peer.Dialer wants it.
func (l *Listener) DialContext(ctx context.Context, _, to string) (net.Conn, error) {
	to, _, _ = net.SplitHostPort(to)
	l.network.mu.Lock()
	to = cmp.Or(l.network.redirects[to], to)
	there := l.network.listeners[to]
	l.network.mu.Unlock()
	if there == nil {
		return nil, fmt.Errorf("dial %s: no node has this name", to)
	}
	if !l.network.reach(ctx.Done(), direction{l.name, to}) {
		return nil, ctx.Err()
	}
	c := l.connect(there)
	if c == nil {
		return nil, fmt.Errorf("dial %s: %s was killed", to, l.name)
	}
	select {
	case there.incoming <- socket{c, &c.lines[0], &c.lines[1]}:
	case <-there.closed:
		c.abort()
		return nil, fmt.Errorf("dial %s: refused", to)
	case <-ctx.Done():
		c.abort()
		return nil, ctx.Err()
	}
	return socket{c, &c.lines[1], &c.lines[0]}, nil
}

// Kill closes the listener and all its connections, as the end of the node's process does. Code of the dead node that still
// runs reaches no other node.
func (l *Listener) Kill() {
	l.network.mu.Lock()
	close(l.dead)
	l.network.mu.Unlock()
	_ = l.Close() // never fails
	l.network.endConns(func(c *connection) bool { return c.near == l || c.far == l })
}
