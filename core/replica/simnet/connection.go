package simnet

import (
	"bytes"
	"net"
	"sync"
)

// connection is one between two nodes.
type connection struct {
	network   *Network
	near, far *Listener
	ended     chan struct{}
	end       func()
}

// connect registers a connection; nil when this node was killed.
func (l *Listener) connect(there *Listener, closeBoth func()) *connection {
	c := &connection{network: l.network, near: l, far: there, ended: make(chan struct{})}
	c.end = sync.OnceFunc(func() {
		close(c.ended)
		closeBoth()
		c.network.mu.Lock()
		defer c.network.mu.Unlock()
		delete(c.network.conns, c)
	})
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	select {
	case <-l.dead:
		return nil
	default:
		l.network.conns[c] = struct{}{}
		return c
	}
}

// buffered is how many writes a connection takes before the other side has read them, as a socket does. A node that writes
// with a lock held would otherwise keep the lock until then, and the clock of a synctest bubble stands still while another
// goroutine waits for a lock.
const buffered = 8

// carry copies bytes in one direction until either side closes.
func (c *connection) carry(in, out net.Conn, way direction) {
	defer c.end()
	sent := make(chan []byte, buffered)
	c.network.running.Go(func() { // ends with the connection
		defer close(sent)
		buf := make([]byte, 64<<10)
		for {
			count, err := in.Read(buf)
			if err != nil {
				return
			}
			select {
			case sent <- bytes.Clone(buf[:count]):
			case <-c.ended:
				return
			}
		}
	})
	for part := range sent {
		if !c.network.pass(c.ended, direction{c.near.name, c.far.name}, way, len(part)) {
			return
		}
		if _, err := out.Write(part); err != nil {
			return
		}
	}
}

// Break closes the connections between two nodes. They may connect again at once.
func (n *Network) Break(a, b string) {
	n.endConns(func(c *connection) bool {
		return c.near.name == a && c.far.name == b || c.near.name == b && c.far.name == a
	})
}

func (n *Network) endConns(which func(*connection) bool) {
	n.mu.Lock()
	var list []*connection
	for c := range n.conns {
		if which(c) {
			list = append(list, c)
		}
	}
	n.mu.Unlock()
	for _, c := range list {
		c.end()
	}
}
