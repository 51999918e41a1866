package testcluster

import (
	"maps"
	"net"
	"slices"
	"sync"
	"time"
)

// Route names a connection between two nodes by their indexes.
type Route struct{ Opener, Acceptor int }

// Has reports whether a node is at one end of the connection.
func (r Route) Has(node int) bool { return r.Opener == node || r.Acceptor == node }

// LinkRules say what is wrong with the network between the nodes. The zero value is a healthy network.
type LinkRules struct {
	// Holds reports whether the relay keeps back what sender writes on a connection. The bytes arrive when the rule ends, as
	// they do when TCP has sent them again.
	Holds func(r Route, sender int) bool

	// Splits reports whether the relay passes on the first half of some bytes before it asks Holds about the rest. It needs
	// Holds. The calls of all rules follow each other.
	Splits func(r Route, sender, bytes int) bool

	// Leads returns the node that opener reaches at the address of another one.
	Leads func(opener, addressed int) int
}

// Relay carries all connections between the nodes: the member list has its addresses in place of the peer ports.
type Relay struct {
	listeners []net.Listener                        // one for each node
	ports     []string                              // the peer port of each node
	opener    func(net.Conn) (node int, found bool) // finds the node that has opened a connection
	delay     time.Duration                         // of all bytes, in each direction
	running   sync.WaitGroup                        // close ends these goroutines

	mu      sync.Mutex // guards what follows
	changed *sync.Cond // tells of new rules and of closed connections
	rules   LinkRules
	strict  bool                  // a new connection needs its opener at once
	open    map[*relayed]struct{} // nil after close
}

// unknown is the opener of a connection on a healthy network. The search for the opener is slow, and on a busy machine a new
// leader would lose its lease before it has reached the others.
const unknown = -1

// relayed is one connection through the relay.
type relayed struct {
	Route
	addressed int // the node that the opener wanted to reach
	near, far net.Conn
}

// newRelay listens on host, once for each of the peer ports.
func newRelay(host string, ports []string, delay time.Duration, opener func(net.Conn) (int, bool)) (*Relay, error) {
	r := &Relay{ports: ports, opener: opener, delay: delay, open: make(map[*relayed]struct{})}
	r.changed = sync.NewCond(&r.mu)
	for node := range ports {
		listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			r.close()
			return nil, err
		}
		r.listeners = append(r.listeners, listener)
		r.running.Go(func() { r.accept(listener, node) })
	}
	return r, nil
}

// address returns the address at which the other nodes reach a node.
func (r *Relay) address(node int) string { return r.listeners[node].Addr().String() }

// Set replaces the rules, and closes the connections whose address now leads to another node.
// Only one goroutine calls Set and Disconnect.
func (r *Relay) Set(rules LinkRules) {
	r.findOpeners()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rules, r.strict = rules, rules.Holds != nil || rules.Leads != nil
	for c := range r.open {
		if c.Acceptor != r.target(c.Opener, c.addressed) {
			r.drop(c)
		}
	}
	r.changed.Broadcast()
}

// Disconnect closes the connections that a node has opened. The bytes that the relay keeps back on them are lost.
func (r *Relay) Disconnect(opener int) {
	r.findOpeners()
	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.open {
		if c.Opener == opener {
			r.drop(c)
		}
	}
}

// findOpeners gives all open connections their opener, and all new ones until the next Set.
func (r *Relay) findOpeners() {
	r.mu.Lock()
	r.strict = true
	open := slices.DeleteFunc(slices.Collect(maps.Keys(r.open)), func(c *relayed) bool { return c.Opener != unknown })
	r.mu.Unlock()
	for _, c := range open {
		r.identify(c)
	}
}

// identify finds the opener of a connection. If the opener has closed it, identify drops it and returns false.
func (r *Relay) identify(c *relayed) bool {
	opener, found := r.opener(c.near)
	r.mu.Lock()
	defer r.mu.Unlock()
	if found {
		c.Opener = opener
	} else {
		r.drop(c)
	}
	return found
}

// route returns a new connection with its route, or nil if the opener has closed it already.
func (r *Relay) route(near net.Conn, addressed int) *relayed {
	c := &relayed{Route: Route{unknown, addressed}, addressed: addressed, near: near}
	r.mu.Lock()
	strict := r.strict
	r.mu.Unlock()
	if !strict {
		return c
	}
	opener, found := r.opener(near)
	if !found {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	c.Route = Route{opener, r.target(opener, addressed)}
	return c
}

// target returns the node to which an address leads. The caller holds mu.
func (r *Relay) target(opener, addressed int) int {
	if r.rules.Leads == nil {
		return addressed
	}
	return r.rules.Leads(opener, addressed)
}

// drop closes a connection. The caller holds mu.
func (r *Relay) drop(c *relayed) {
	delete(r.open, c)
	_, _ = c.near.Close(), c.far.Close() // they may be closed already
	r.changed.Broadcast()
}

func (r *Relay) accept(listener net.Listener, addressed int) {
	for {
		near, err := listener.Accept()
		if err != nil {
			return
		}
		r.running.Go(func() { r.serve(near, addressed) })
	}
}

// serve carries one connection until it ends.
func (r *Relay) serve(near net.Conn, addressed int) {
	defer near.Close()
	c := r.route(near, addressed)
	if c == nil {
		return
	}
	var err error
	if c.far, err = net.DialTimeout("tcp", r.ports[c.Acceptor], 4*time.Second); err != nil {
		return // the node does not run
	}
	defer c.far.Close()
	if !r.add(c) && (!r.identify(c) || !r.add(c)) { // rules may have come during the dial
		return
	}
	var back sync.WaitGroup
	back.Go(func() { r.carry(c, c.far, c.near) })
	r.carry(c, c.near, c.far)
	back.Wait()
}

// add registers a connection, unless the relay was closed or the rules have changed while it was made.
func (r *Relay) add(c *relayed) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open == nil || r.strict && c.Opener == unknown || c.Acceptor != r.target(c.Opener, c.addressed) {
		return false
	}
	r.open[c] = struct{}{}
	return true
}

// carry copies one direction of a connection. The rules keep back the end of the connection as they do its bytes.
func (r *Relay) carry(c *relayed, from, to net.Conn) {
	line := newDelayLine(to, r.delay)
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		data := buffer[:n]
		r.pass(c, from)
		if n > 1 && r.splits(c, from, n) {
			_, _ = line.Write(data[:n/2])
			data = data[n/2:]
			r.pass(c, from)
		}
		if err != nil {
			break
		}
		_, _ = line.Write(data) // if it fails, the other direction reads the end and passes it on
	}
	line.drain()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.drop(c)
}

// pass waits while the rules keep back what arrives at one end of an open connection.
func (r *Relay) pass(c *relayed, from net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for {
		if _, open := r.open[c]; !open || r.rules.Holds == nil || !r.rules.Holds(c.Route, c.sender(from)) {
			return
		}
		r.changed.Wait()
	}
}

func (r *Relay) splits(c *relayed, from net.Conn, bytes int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rules.Splits != nil && r.rules.Splits(c.Route, c.sender(from), bytes)
}

// sender returns the node at one end of the connection. The caller holds the relay's mu.
func (c *relayed) sender(end net.Conn) int {
	if end == c.near {
		return c.Opener
	}
	return c.Acceptor
}

// close ends all connections, and waits for the goroutines of the relay.
func (r *Relay) close() {
	for _, listener := range r.listeners {
		_ = listener.Close() // nothing is lost with it
	}
	r.mu.Lock()
	for c := range r.open {
		r.drop(c)
	}
	r.open = nil
	r.mu.Unlock()
	r.running.Wait()
}
