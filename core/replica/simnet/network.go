package simnet

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Network connects nodes by name, which is the host of an address. Between two nodes that are cut off from each other
// nothing moves and no connection breaks: data arrives when the cut is healed, if its receiver still waits. When a
// connection breaks, data on its way is lost.
type Network struct {
	mu        sync.Mutex // guards all below
	listeners map[string]*Listener
	cuts      map[direction]bool
	dialCuts  map[direction]bool // from the node that dials
	paused    map[string]bool
	redirects map[string]string           // from the host of an address to the node that answers there
	slow      map[string]time.Duration    // largest extra delay of everything that goes to a node
	late      map[direction]time.Duration // largest extra delay in one direction
	far       map[string]time.Duration    // see SetDistance
	links     map[string]*link            // to nodes with a limited bandwidth
	conns     map[*connection]struct{}
	changed   chan struct{} // closed when cuts have changed
	trigger   *trigger      // see PauseWithin; nil: none
	rand      *rand.Rand

	latency atomic.Int64   // see SetLatency
	running sync.WaitGroup // the connections
}

// link is the line to a node, which all connections to it share.
type link struct {
	rate int       // bytes per second
	free time.Time // when everything that was sent so far has arrived
}

// direction is from one node to another.
type direction struct{ from, to string }

// New makes a network in which every node reaches every other. The seed determines its delays.
func New(seed uint64) *Network {
	return &Network{
		listeners: make(map[string]*Listener), cuts: make(map[direction]bool), slow: make(map[string]time.Duration),
		late: make(map[direction]time.Duration), links: make(map[string]*link), conns: make(map[*connection]struct{}),
		dialCuts: make(map[direction]bool), paused: make(map[string]bool), redirects: make(map[string]string),
		far:     make(map[string]time.Duration),
		changed: make(chan struct{}), rand: rand.New(rand.NewPCG(seed, 1)),
	}
}

// Cut separates two nodes in both directions.
func (n *Network) Cut(a, b string) {
	n.change(func() { n.cuts[direction{a, b}], n.cuts[direction{b, a}] = true, true })
}

// Rejoin ends the cut between two nodes.
func (n *Network) Rejoin(a, b string) {
	n.change(func() { delete(n.cuts, direction{a, b}); delete(n.cuts, direction{b, a}) })
}

// CutOneWay stops everything from one node to another; the other direction still works.
func (n *Network) CutOneWay(from, to string) {
	n.change(func() { n.cuts[direction{from, to}] = true })
}

// CutDialed stops both directions of the connections that one node dials to another, as a firewall does. The connections
// that the other node dials still work.
func (n *Network) CutDialed(from, to string) {
	n.change(func() { n.dialCuts[direction{from, to}] = true })
}

// Pause stops everything from and to a node.
func (n *Network) Pause(name string) { n.change(func() { n.paused[name] = true }) }

// trigger pauses a node in the middle of a write.
type trigger struct {
	offset func(from string, data []byte) int
	paused chan string // of capacity one
}

// PauseWithin pauses the sender of the next write for which offset returns more than 0, as soon as that many bytes of the
// write have arrived. The channel then gets the name of the sender. Calls of offset do not overlap.
func (n *Network) PauseWithin(offset func(from string, data []byte) int) <-chan string {
	t := &trigger{offset, make(chan string, 1)}
	n.change(func() { n.trigger = t })
	return t.paused
}

// pull returns the trigger that a write sets off, and the bytes that still arrive. It returns nil for any other write.
func (n *Network) pull(from string, data []byte) (t *trigger, offset int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if t = n.trigger; t == nil || t.offset == nil {
		return nil, 0
	}
	if offset = t.offset(from, data); offset <= 0 {
		return nil, 0
	}
	t.offset = nil
	return t, offset
}

// fire pauses the sender that has set off a trigger, unless Heal has removed the trigger.
func (n *Network) fire(t *trigger, from string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.trigger == t {
		n.trigger, n.paused[from] = nil, true
		t.paused <- from
	}
}

// Resume ends the pause of a node.
func (n *Network) Resume(name string) { n.change(func() { delete(n.paused, name) }) }

// Redirect makes the address of a node lead to another node. Open connections stay as they are.
func (n *Network) Redirect(name, to string) { n.change(func() { n.redirects[name] = to }) }

// Slow delays everything that goes to a node by up to a time.
func (n *Network) Slow(name string, most time.Duration) { n.change(func() { n.slow[name] = most }) }

// Delay delays everything from one node to another by up to a time.
func (n *Network) Delay(from, to string, most time.Duration) {
	n.change(func() { n.late[direction{from, to}] = most })
}

// SetLatency makes all data take a time from one node to another, also after Heal. A dial then takes two round trips, as
// TCP and TLS do together.
func (n *Network) SetLatency(oneWay time.Duration) { n.latency.Store(int64(oneWay)) }

// SetDistance adds a time to the latency of all data from and to a node.
func (n *Network) SetDistance(name string, oneWay time.Duration) {
	n.change(func() { n.far[name] = oneWay })
}

func (n *Network) oneWay(way direction) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Duration(n.latency.Load()) + n.far[way.from] + n.far[way.to]
}

// Limit lets only so many bytes per second go to a node.
func (n *Network) Limit(name string, bytesPerSecond int) {
	n.change(func() { n.links[name] = &link{rate: bytesPerSecond} })
}

// Heal ends all cuts, pauses, redirections, delays and limits.
func (n *Network) Heal() {
	n.change(func() {
		n.trigger = nil
		clear(n.cuts)
		clear(n.dialCuts)
		clear(n.paused)
		clear(n.redirects)
		clear(n.slow)
		clear(n.late)
		clear(n.links)
	})
}

// Wait returns when all connections have ended.
func (n *Network) Wait() { n.running.Wait() }

func (n *Network) change(f func()) {
	n.mu.Lock()
	f()
	close(n.changed)
	n.changed = make(chan struct{})
	n.mu.Unlock()
	for _, c := range n.connections() {
		c.retry()
	}
}

func (n *Network) connections() []*connection {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.conns))
}

// reach waits until a dial has reached the other node. It returns false when done is closed first.
func (n *Network) reach(done <-chan struct{}, way direction) bool {
	for {
		cut, changed, delay := n.look(way, way, 0)
		if !cut {
			time.Sleep(delay + 4*n.oneWay(way))
			return true
		}
		select {
		case <-changed:
		case <-done:
			return false
		}
	}
}

// look returns how long bytes take in one way of a connection that was dialed in a direction, unless that way is cut.
func (n *Network) look(dialed, way direction, bytes int) (cut bool, changed <-chan struct{}, delay time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delay = 50*time.Microsecond + time.Duration(n.rand.Int64N(int64(100*time.Microsecond+n.slow[way.to]+n.late[way])))
	cut = n.cuts[way] || n.dialCuts[dialed] || n.paused[way.from] || n.paused[way.to]
	if l := n.links[way.to]; l != nil && !cut {
		now := time.Now()
		if l.free.Before(now) {
			l.free = now
		}
		l.free = l.free.Add(time.Duration(bytes) * time.Second / time.Duration(l.rate))
		delay += l.free.Sub(now)
	}
	return cut, n.changed, delay
}
