package tree

import (
	"sort"

	"github.com/grove-coordination/grove/sdk"
)

// maxTTL is the longest time to live, in milliseconds: almost 35 years, ZooKeeper's own bound.
const maxTTL = 1<<40 - 1

// expiry is what a container or a node with a time to live has beside what every node has. Few nodes have one, so expiries
// stand in a table of their own, which is also what keeps a sweep from walking the tree.
type expiry struct {
	ttl int64 // milliseconds; 0 for a container
}

// expiryTable holds the expiries of the nodes that are there. Each has a place from which it does not move, so that a look
// through all of them may be broken off and go on later.
type expiryTable struct {
	nodes     *nodeTable
	counters  *counterTable
	calendar  *Calendar // for the ages of nodes; nil: their times are steady
	places    pages[expiringNode]
	byNode    map[number]number
	ephemeral int // nodes with an expiry that are ephemeral too
	timed     int // nodes with a time to live
}

// expiringNode holds an expiry and its node. A free place has the node 0.
type expiringNode struct {
	expiry
	node      number
	ephemeral bool
}

// of returns the expiry of a node, if it has one.
func (t *expiryTable) of(node number) (expiry, bool) {
	place, ok := t.byNode[node]
	if !ok {
		return expiry{}, false
	}
	return t.places.at(place).expiry, true
}

// give sets the expiry of a node that has none.
func (t *expiryTable) give(node number, l expiry, ephemeral bool) {
	place := t.places.put()
	*t.places.at(place) = expiringNode{l, node, ephemeral}
	t.byNode[node] = place
	if ephemeral {
		t.ephemeral++
	}
	if l.ttl > 0 {
		t.timed++
	}
}

// end takes the expiry from a node, if it has one.
func (t *expiryTable) end(node number) {
	if place, ok := t.byNode[node]; ok {
		if t.places.at(place).ephemeral {
			t.ephemeral--
		}
		if t.places.at(place).ttl > 0 {
			t.timed--
		}
		t.places.drop(place)
		delete(t.byNode, node)
	}
}

// expiryOf returns the expiry that an op asks for; ok is false when it asks for a node that stays.
func expiryOf(op *sdk.Op) (l expiry, ok bool) {
	switch {
	case op.Kind == sdk.OpCreateTTL:
		return expiry{ttl: op.TTL}, true
	case op.Kind == sdk.OpCreateContainer || op.Mode == sdk.ModeContainer:
		return expiry{}, true
	}
	return expiry{}, false
}

// ended reports whether the node should go: it has no children, and it is a container that once had some, or its time to
// live has passed since it was last written. A child that comes or goes does not count as writing.
// A container that has a value of a counted subtree stays.
func (t *expiryTable) ended(l expiry, at number, now int64) bool {
	n := t.nodes.at(at)
	if t.nodes.children(n) > 0 {
		return false
	}
	if l.ttl == 0 {
		return t.nodes.creations(n) > 0 && t.counters.of(at).Writes == 0
	}
	written := t.nodes.held(n)
	return now-t.calendar.Steady(written.Zxid, written.Time) > l.ttl
}

// SetCalendar has the tree measure times to live with a calendar, which the caller may change like the tree.
func (t *Tree) SetCalendar(c *Calendar) { t.expiries.calendar = c }

// Leases returns the number of containers and nodes with a time to live, whether or not they are leases of clients.
func (t *Tree) Leases() int { return len(t.expiries.byNode) }

// EphemeralLeases is the number of ephemeral nodes with a time to live.
func (t *Tree) EphemeralLeases() int { return t.expiries.ephemeral }

// Timed returns the number of nodes with a time to live, which includes those of the clients' leases.
func (t *Tree) Timed() int { return t.expiries.timed }

// Sweeping says what Due lists.
type Sweeping struct {
	Now        int64 // the steady time
	Containers bool  // empty containers too
	Led        int64 // for how many milliseconds the leader has led
}

// leaseGrace limits the time that a new leader gives to a client's lease, which nobody could renew during the election.
const leaseGrace = 10_000

// What Sweepable looks at and lists before it lets those go on who wait for the tree.
const (
	sweepLooks = 4096    // places
	sweepText  = 1 << 15 // bytes of paths, the last of them not counted
)

// Sweepable lists some of the containers and nodes with a time to live that should go at this steady time, at most limit. It
// looks at no other nodes, and in one call at a few thousand of them only, beginning at from: 0, or the place where an
// earlier call ended, which it returns as next; that is 0 when it has come to the last. Between two calls the tree may be
// written, or be another one: what stays is seen all the same, what comes meanwhile may not be.
func (t *Tree) Sweepable(now int64, from, limit int) (paths []string, next int) {
	return t.Due(Sweeping{Now: now, Containers: true, Led: leaseGrace}, from, limit)
}

// Due works like Sweepable. It leaves out a client's lease until the leader has led for its time to live, or for leaseGrace.
// From feature level 4 on it always does, and Sweep spares it: see lease.go.
func (t *Tree) Due(s Sweeping, from, limit int) (paths []string, next int) {
	paths, next = t.expiries.due(s, !t.quotas.complete, from, limit)
	return withoutSpaceRoots(t, paths), next
}

func (t *expiryTable) due(s Sweeping, sweepsLeases bool, from, limit int) (paths []string, next int) {
	leases := t.nodes.find(sdk.LeasesRoot)
	text, end := 0, min(from+sweepLooks, int(t.places.next))
	for next = from; next < end && text < sweepText && len(paths) < limit; next++ {
		l := t.places.at(number(next))
		if l.node == 0 || l.ttl == 0 && !s.Containers {
			continue
		}
		if _, ofClient := t.idOf(leases, l.node); ofClient && l.ttl > 0 && (!sweepsLeases || s.Led < min(l.ttl, leaseGrace)) {
			continue
		}
		if t.ended(l.expiry, l.node, s.Now) {
			paths = append(paths, t.nodes.path(l.node))
			text += len(paths[len(paths)-1])
		}
	}
	if next >= int(t.places.next) {
		next = 0
	}
	return paths, next
}

// Sweep deletes the node at path if, at the time of the stamp, it is one that Sweepable would list, and appends what that
// did to dst. It reports whether it did: what was true when somebody asked need not be when the log comes to it. Nobody's
// permission is asked.
func (t *Tree) Sweep(at Stamp, path string, dst []Effect) ([]Effect, bool) {
	return begin(t, at, Actor{}, dst).sweep(path, false)
}

// SweepWithLeases is Sweep for feature level 3, at which the node may be a client's lease. Its nodes are deleted with it.
func (t *Tree) SweepWithLeases(at Stamp, path string, dst []Effect) ([]Effect, bool) {
	return begin(t, at, Actor{}, dst).sweep(path, true)
}

func (w *write) sweep(path string, leases bool) ([]Effect, bool) {
	t := &w.tree.expiries
	n := t.nodes.find(path)
	l, ok := t.of(n)
	if !ok || !t.ended(l, n, t.calendar.Steady(w.at.Zxid, w.at.Time)) {
		return w.effects, false
	}
	if _, ok := LeaseAt(w.tree, path); ok && w.tree.quotas.complete { // the leader may have renewed it in memory
		return w.effects, false
	}
	if id, ok := leaseID(path); ok && leases {
		w.endLease(id, n)
	} else {
		w.remove(path, n)
	}
	return w.settle(), true
}

// ofClient returns the node of a lease that a client may use. Before feature level 3 a client could create a node with
// such a path, which is no lease unless it has a time to live, no children and no owner.
func (t *expiryTable) ofClient(who []sdk.Identity, id int64) (number, sdk.Code) {
	at := t.nodes.find(leasePath(id))
	l, _ := t.of(at)
	switch {
	case id <= 0 || l.ttl == 0 || t.nodes.children(t.nodes.at(at)) > 0 || t.nodes.at(at).owner != 0:
		return 0, sdk.CodeNoLease
	case !Permits(t.nodes.entries(t.nodes.at(at)), who, sdk.PermWrite):
		return 0, sdk.CodeNoAuth
	}
	return at, sdk.OK
}

// Calendar turns the times of nodes, which clients see, into times of a clock that only runs. The times of nodes are those
// of the leader's wall clock, which may be wrong, and then is corrected. So the age of a node is the difference of two
// steady times. Steady times are milliseconds. The zero value, like nil, is the calendar of a wall clock that was never
// corrected.
type Calendar struct {
	ahead       int64 // before the first correction
	corrections []correction
}

// correction says by how much the wall clock was ahead of the steady one in the transactions after a zxid.
type correction struct{ after, ahead int64 }

// NewCalendar is the calendar of a wall clock that has always been ahead by the same number.
func NewCalendar(ahead int64) *Calendar { return &Calendar{ahead: ahead} }

// maxCorrections is how many a calendar has.
const maxCorrections = 256

// Ahead is by how much the wall clock was ahead of the steady one in a transaction.
func (c *Calendar) Ahead(zxid int64) int64 {
	if c == nil {
		return 0
	}
	next := sort.Search(len(c.corrections), func(i int) bool { return c.corrections[i].after >= zxid })
	if next == 0 {
		return c.ahead
	}
	return c.corrections[next-1].ahead
}

// Steady is the steady time of a transaction that has this wall time.
func (c *Calendar) Steady(zxid, wall int64) int64 { return wall - c.Ahead(zxid) }

// Correct notes that the wall clock is ahead by another number in the transactions after a zxid, which must not be lower
// than the one before. When there are too many corrections, the oldest is forgotten so that nodes from then seem younger,
// and never older, than they are.
func (c *Calendar) Correct(after, ahead int64) {
	if last := len(c.corrections) - 1; last >= 0 && c.corrections[last].after == after {
		c.corrections = c.corrections[:last]
	}
	c.corrections = append(c.corrections, correction{after, ahead})
	if len(c.corrections) > maxCorrections {
		c.ahead = min(c.ahead, c.corrections[0].ahead)
		c.corrections = append([]correction(nil), c.corrections[1:]...)
	}
}

// Numbers is the calendar as a list of numbers, and SetNumbers reads it. It reports whether the list was one.
func (c *Calendar) Numbers() []int64 {
	numbers := []int64{c.ahead}
	for _, x := range c.corrections {
		numbers = append(numbers, x.after, x.ahead)
	}
	return numbers
}

// SetNumbers makes the calendar the one that Numbers has listed.
func (c *Calendar) SetNumbers(numbers []int64) (ok bool) {
	if len(numbers)%2 != 1 || len(numbers) > 1+2*maxCorrections {
		return false
	}
	*c = Calendar{ahead: numbers[0]}
	for i := 1; i < len(numbers); i += 2 {
		if i > 1 && numbers[i] <= numbers[i-2] {
			return false
		}
		c.corrections = append(c.corrections, correction{numbers[i], numbers[i+1]})
	}
	return true
}
