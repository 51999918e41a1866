package simnet

import (
	"sync"
	"time"
)

// connection is one between two nodes. It has no goroutine: timers move its data, which takes far less processor time.
type connection struct {
	network   *Network
	near, far *Listener // near has dialed

	mu    sync.Mutex // guards ended, and the lines and sockets of the connection; taken before Network.mu
	ended bool
	lines [2]line // from near, and from far
}

// connect registers a connection; nil when this node was killed.
func (l *Listener) connect(there *Listener) *connection {
	c := &connection{network: l.network, near: l, far: there}
	for i, way := range []direction{{l.name, there.name}, {there.name, l.name}} {
		c.lines[i].conn, c.lines[i].way = c, way
		c.lines[i].reading.L, c.lines[i].writing.L = &c.mu, &c.mu
	}
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	select {
	case <-l.dead:
		return nil
	default:
		l.network.conns[c] = struct{}{}
		l.network.running.Add(1)
		return c
	}
}

// end breaks the connection. The caller holds mu.
func (c *connection) end() {
	if c.ended {
		return
	}
	c.ended = true
	for i := range c.lines {
		c.lines[i].reading.stop()
		c.lines[i].writing.stop()
	}
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	delete(c.network.conns, c)
	c.network.running.Done()
}

// abort breaks the connection.
func (c *connection) abort() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.end()
}

// retry moves the data that a cut has held back, if the cut has ended.
func (c *connection) retry() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lines[0].advance()
	c.lines[1].advance()
}

// A line takes some writes before the other side has read them, as a socket does. A node that writes with a lock held would
// otherwise keep the lock until then, and the clock of a synctest bubble stands still while another goroutine waits
// for a lock.
const (
	buffered = 10       // parts
	maxPart  = 64 << 10 // bytes
)

// line is one direction of a connection. It carries one part at a time. connection.mu guards it.
type line struct {
	conn *connection
	way  direction

	parts   [][]byte    // written and not read yet
	due     []time.Time // for each part, when the latency has passed
	moving  bool        // the first part is on its way
	arrived bool        // the first part can be read
	timer   *time.Timer // ends the way of the first part
	closed  bool        // the writer has closed its socket
	busy    bool        // a write has begun, and the next one must wait

	trigger *trigger // fires when ahead parts have arrived; nil: none
	ahead   int

	reading, writing waiter
}

// advance sends the first part on its way, unless the line is cut. It ends the connection behind the last part of a writer
// that has closed.
func (l *line) advance() {
	c := l.conn
	switch {
	case c.ended || l.moving || l.arrived:
	case len(l.parts) > 0:
		cut, _, delay := c.network.look(c.lines[0].way, l.way, len(l.parts[0]))
		if cut {
			return
		}
		delay = max(delay, time.Until(l.due[0]))
		if l.moving = true; l.timer == nil {
			l.timer = time.AfterFunc(delay, l.arrive)
		} else {
			l.timer.Reset(delay)
		}
	case l.closed:
		c.end()
	}
}

// arrive hands the first part to the reader. It ends the connection if the reader has closed its socket.
func (l *line) arrive() {
	l.conn.mu.Lock()
	defer l.conn.mu.Unlock()
	l.moving, l.arrived = false, true
	l.ahead--
	if l.trigger != nil && l.ahead == 0 {
		l.conn.network.fire(l.trigger, l.way.from)
		l.trigger = nil
	}
	if l.back().closed {
		l.conn.end()
	}
	l.reading.Broadcast()
}

// back returns the line in the other direction.
func (l *line) back() *line {
	if l == &l.conn.lines[0] {
		return &l.conn.lines[1]
	}
	return &l.conn.lines[0]
}

// Break closes the connections between two nodes. They may connect again at once.
func (n *Network) Break(a, b string) {
	n.endConns(func(c *connection) bool {
		return c.near.name == a && c.far.name == b || c.near.name == b && c.far.name == a
	})
}

func (n *Network) endConns(which func(*connection) bool) {
	for _, c := range n.connections() {
		if which(c) {
			c.abort()
		}
	}
}
