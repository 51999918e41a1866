package tree

import (
	"iter"
	"strconv"

	"github.com/grove-coordination/grove/sdk"
)

// From feature level 4 on the leader renews the clients' leases in memory, and decides when they end
// (core/internal/leasetime). The tree has only what the next leader needs, as decimal numbers: the data of sdk.LeasesRoot
// is the time on the leaders' clock for leases, and the data of a long lease can be its end on that clock. A renewal in the
// log clears that. From level 5 on the data can be negative: the time that sdk.OpSetLeaseEnd has left to the lease.

// ClientLease is what the tree has of a client's lease.
type ClientLease struct {
	ID, TTL      int64
	Mzxid, Mtime int64
	End          int64 // 0 if none is noted
	Left         int64 // from Mtime on, if sdk.OpSetLeaseEnd has written the lease last; otherwise 0
}

// LeaseAt returns the lease whose node has a path. If there is none, it still returns the ID.
func LeaseAt(t *Tree, path string) (ClientLease, bool) {
	id, ok := leaseID(path)
	if !ok {
		return ClientLease{}, false
	}
	return t.clientLease(id, t.nodes.find(path))
}

func (t *Tree) clientLease(id int64, at number) (ClientLease, bool) {
	l, _ := t.expiries.of(at)
	if l.ttl == 0 || t.nodes.at(at).owner != 0 {
		return ClientLease{ID: id}, false
	}
	written := t.nodes.held(t.nodes.at(at))
	noted := decimal(written.Data)
	return ClientLease{ID: id, TTL: l.ttl, Mzxid: written.Zxid, Mtime: written.Time, End: max(noted, 0), Left: max(-noted, 0)}, true
}

// setLeaseEnd notes the time that a lease has left. The tree does not know when a client has renewed it last, so
// only a lease that is held gets less than its whole time.
func (w *write) setLeaseEnd(op *sdk.Op) (sdk.Result, sdk.Code) {
	if op.TTL < 1 || op.TTL > sdk.MaxLeaseTTLAtLevel4 {
		return sdk.Result{}, sdk.CodeBadArguments
	}
	t, left := w.tree, op.TTL
	at, code := t.expiries.ofClient(w.who.Identities, op.Lease)
	if code != sdk.OK {
		return sdk.Result{}, code
	}
	if !w.mayEndLease(op.Lease) {
		return sdk.Result{}, sdk.CodeNoAuth
	}
	if lease, _ := t.clientLease(op.Lease, at); lease.Left <= lease.TTL+sdk.LeaseHold {
		left = max(left, lease.TTL)
	}
	n := t.nodes.at(at)
	w.rewrite(at, leasePath(op.Lease), strconv.AppendInt(nil, -left, 10), t.nodes.revision(n), t.nodes.held(n))
	return leaseResult(t, at, op.Lease), sdk.OK
}

// decimal returns the number in data, or 0.
func decimal(data []byte) (n int64) {
	if len(data) > 0 {
		n, _ = strconv.ParseInt(string(data), 10, 64)
	}
	return n
}

// ClientLeases returns all leases of clients.
func ClientLeases(t *Tree) iter.Seq[ClientLease] {
	return func(yield func(ClientLease) bool) {
		root := t.nodes.find(sdk.LeasesRoot)
		for place := number(0); root != 0 && place < t.expiries.places.next; place++ {
			at := t.expiries.places.at(place).node
			if id, ok := t.expiries.idOf(root, at); ok {
				if l, ok := t.clientLease(id, at); ok && !yield(l) {
					return
				}
			}
		}
	}
}

// idOf returns the id of a node that is a client's lease, if it has a time to live. root is the node at sdk.LeasesRoot.
func (t *expiryTable) idOf(root, at number) (id int64, ok bool) {
	if at == 0 || t.nodes.at(at).parent != root || t.nodes.at(at).owner != 0 {
		return 0, false
	}
	return parseLeaseID(t.nodes.name(t.nodes.at(at)))
}

// LeaseClock returns the last time that a leader has noted.
func LeaseClock(t *Tree) int64 {
	root := t.nodes.find(sdk.LeasesRoot)
	if root == 0 {
		return 0
	}
	return decimal(t.nodes.data(t.nodes.at(root)))
}

// UseLease returns the reply to a renewal, and changes nothing.
func UseLease(t *Tree, who []sdk.Identity, id int64) (sdk.Result, sdk.Code) {
	at, code := t.expiries.ofClient(who, id)
	if code != sdk.OK {
		return sdk.Result{}, code
	}
	return leaseResult(t, at, id), sdk.OK
}

// EndLease ends a lease and appends the effects to dst, unless the lease was written after mzxid.
func EndLease(t *Tree, at Stamp, id, mzxid int64, dst []Effect) []Effect {
	node := t.unwrittenLease(id, mzxid)
	if node == 0 {
		return dst
	}
	w := begin(t, at, Actor{}, dst)
	w.endLease(id, node)
	return w.settle()
}

// NoteLeaseEnd works like EndLease, and only notes when the lease ends.
func NoteLeaseEnd(t *Tree, at Stamp, id, mzxid, end int64, dst []Effect) []Effect {
	return t.noteTime(at, t.unwrittenLease(id, mzxid), end, dst)
}

// NoteLeaseClock notes the time on the clock for leases, if there is a lease.
func NoteLeaseClock(t *Tree, at Stamp, now int64, dst []Effect) []Effect {
	return t.noteTime(at, t.nodes.find(sdk.LeasesRoot), now, dst)
}

func (t *Tree) noteTime(at Stamp, node number, time int64, dst []Effect) []Effect {
	if node == 0 {
		return dst
	}
	w, n := begin(t, at, Actor{}, dst), t.nodes.at(node)
	w.rewrite(node, t.nodes.path(node), strconv.AppendInt(nil, time, 10), t.nodes.revision(n), t.nodes.held(n))
	return w.settle()
}

// unwrittenLease returns the node of a lease that has a certain mzxid, or 0.
func (t *Tree) unwrittenLease(id, mzxid int64) number {
	at, code := t.expiries.ofClient([]sdk.Identity{sdk.Super}, id)
	if code != sdk.OK || t.nodes.held(t.nodes.at(at)).Zxid != mzxid {
		return 0
	}
	return at
}
