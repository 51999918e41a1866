package tree

import (
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// holderTable says which nodes are attached to which lease of a client. Its maps are nil until a node is attached.
type holderTable struct {
	byNode  map[number]int64
	byLease map[int64]map[number]struct{}
	left    int // the deleted nodes that byNode still has
}

// of returns the lease to which a node is attached, or 0.
func (h *holderTable) of(node number) int64 {
	if len(h.byNode) == 0 {
		return 0
	}
	return h.byNode[node]
}

// set attaches a node to a lease, or with 0 detaches it.
func (h *holderTable) set(node number, id int64) {
	if old := h.of(node); old != 0 {
		delete(h.byNode, node)
		if delete(h.byLease[old], node); len(h.byLease[old]) == 0 {
			delete(h.byLease, old)
		}
	}
	if id == 0 {
		return
	}
	if h.byNode == nil {
		h.byNode, h.byLease = make(map[number]int64), make(map[int64]map[number]struct{})
	}
	if h.byLease[id] == nil {
		h.byLease[id] = make(map[number]struct{})
	}
	h.byNode[node], h.byLease[id][node] = id, struct{}{}
}

// leave takes a deleted node from its lease. The node still knows the lease until forget is called.
func (h *holderTable) leave(node number) {
	id := h.of(node)
	if id == 0 {
		return
	}
	h.left++
	delete(h.byLease[id], node)
	if len(h.byLease[id]) == 0 {
		delete(h.byLease, id)
	}
}

// forget drops and returns the lease that a deleted node has left, or 0.
func (h *holderTable) forget(node number) int64 {
	id := h.of(node)
	if id != 0 {
		h.left--
		delete(h.byNode, node)
	}
	return id
}

// attached returns the paths of the nodes of a lease in ascending order. It reports false if they exceed some bytes.
func (h *holderTable) attached(nodes *nodeTable, id, bytes int64) ([]string, bool) {
	paths := make([]string, 0, len(h.byLease[id]))
	for node := range h.byLease[id] {
		paths = append(paths, nodes.path(node))
		bytes -= int64(len(paths[len(paths)-1]))
		if bytes < 0 {
			return nil, false
		}
	}
	slices.Sort(paths)
	return paths, true
}

// EveryLeased reports whether the paths of all nodes of a lease pass a test.
func EveryLeased(t *Tree, id int64, test func(path string) bool) bool {
	for node := range t.holders.byLease[id] {
		if !test(t.nodes.path(node)) {
			return false
		}
	}
	return true
}

func leasePath(id int64) string { return sdk.LeasesRoot + "/" + strconv.FormatInt(id, 10) }

// leaseID returns the id of the lease whose node has a path.
func leaseID(path string) (id int64, ok bool) {
	name, ok := strings.CutPrefix(path, sdk.LeasesRoot+"/")
	if !ok {
		return 0, false
	}
	return parseLeaseID(name)
}

func parseLeaseID(name string) (id int64, ok bool) {
	id, err := strconv.ParseInt(name, 10, 64)
	if err != nil || id <= 0 || name[0] == '+' || name[0] == '0' {
		return 0, false
	}
	return id, true
}

// leaseResult returns the reply to an operation on a lease.
func leaseResult(t *Tree, at number, id int64) sdk.Result {
	l, _ := t.expiries.of(at)
	return sdk.Result{Stat: t.stat(at), Attributes: &sdk.Attributes{TTL: l.ttl, Lease: id}}
}

// leaseHasRoom reports whether one more node may be attached to a lease. From feature level 4 on there is no limit.
func (t *Tree) leaseHasRoom(id int64, path string) bool {
	return t.quotas.complete || len(t.holders.byLease[id]) < sdk.MaxLeaseNodes && len(path) <= sdk.MaxLeasedPath
}

// readable lets programs that walk the whole tree read the nodes of the leases.
var readable = sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Anyone}

// maxLeaseACLBytes limits the ACL of a lease from feature level 4 on, because no quota covers the node of a lease.
const maxLeaseACLBytes = 4 << 10

// grantLease creates the node of a lease. A new id is the zxid of the transaction, so it is never given out twice.
func (w *write) grantLease(op *sdk.Op) (sdk.Result, sdk.Code) {
	longest, most := int64(sdk.MaxLeaseTTL), int64(sdk.MaxLeases)
	if w.tree.quotas.complete {
		longest, most = sdk.MaxLeaseTTLAtLevel4, sdk.MaxLeasesAtLevel4
	}
	if op.TTL < sdk.MinLeaseTTL || op.TTL > longest || op.Lease < 0 {
		return sdk.Result{}, sdk.CodeBadArguments
	}
	users := op.ACL
	if len(users) == 0 {
		if users = []sdk.ACL{{Perms: sdk.PermWrite, Identity: sdk.Anyone}}; proved(w.who.Identities) {
			users[0].Identity = sdk.Identity{Scheme: schemeAuth}
		}
	}
	acl, ok := w.resolveACL(append(slices.Clip(users), readable))
	if !ok || len(op.ACL) > sdk.MaxLeaseACL || w.tree.quotas.complete && ACLBytes(acl) > maxLeaseACLBytes {
		return sdk.Result{}, sdk.CodeInvalidACL
	}
	t, id := w.tree, op.Lease
	if id == 0 {
		for id = w.at.Zxid; id < math.MaxInt64 && t.nodes.find(leasePath(id)) != 0; { // a client has chosen that id
			id++
		}
	}
	root := t.nodes.find(sdk.LeasesRoot)
	switch {
	case t.nodes.find(leasePath(id)) != 0:
		return sdk.Result{}, sdk.CodeNodeExists
	case !w.fits(sdk.LeasesRoot, amount{nodes: 1, meta: ACLBytes(acl)}):
		return sdk.Result{}, sdk.CodeQuotaExceeded
	case root == 0:
		root = w.make(t.nodes.find(systemPath), sdk.LeasesRoot, &sdk.Op{}, []sdk.ACL{readable})
	case t.nodes.at(root).owner != 0:
		return sdk.Result{}, sdk.CodeNoChildrenForEphemerals
	case t.nodes.children(t.nodes.at(root)) >= most:
		return sdk.Result{}, sdk.CodeTooLarge
	}
	at := w.make(root, leasePath(id), &sdk.Op{Kind: sdk.OpCreateTTL, Mode: sdk.ModeTTL, TTL: op.TTL}, acl)
	return leaseResult(t, at, id), sdk.OK
}

// useLease renews or revokes a lease.
func (w *write) useLease(op *sdk.Op) (sdk.Result, sdk.Code) {
	t, who := w.tree, w.who.Identities
	if op.Kind == sdk.OpRevokeLease && w.who.EndsSessions {
		who = []sdk.Identity{sdk.Super}
	}
	at, code := t.expiries.ofClient(who, op.Lease)
	if code != sdk.OK {
		return sdk.Result{}, code
	}
	if op.Kind == sdk.OpRevokeLease {
		if !w.who.EndsSessions && !w.mayEndLease(op.Lease) {
			return sdk.Result{}, sdk.CodeNoAuth
		}
		w.endLease(op.Lease, at)
		return sdk.Result{}, sdk.OK
	}
	n := t.nodes.at(at)
	w.rewrite(at, leasePath(op.Lease), nil, t.nodes.revision(n), t.nodes.held(n))
	return leaseResult(t, at, op.Lease), sdk.OK
}

// endLease deletes the nodes of a lease, children before their parents, and then the lease. A node that has other children
// loses its data. No permission is needed.
func (w *write) endLease(id int64, at number) {
	t := w.tree
	w.tally.ended = id
	for _, node := range slices.Backward(t.nodes.sortedByPath(t.holders.byLease[id])) {
		if path := t.nodes.path(node); t.nodes.children(t.nodes.at(node)) > 0 || isRootKey(t, path) {
			w.clearValue(path, node)
		} else {
			w.remove(path, node)
		}
	}
	w.prune() // the effects on the nodes of leases come last
	root := t.nodes.at(at).parent
	if w.remove(leasePath(id), at); t.nodes.children(t.nodes.at(root)) == 0 {
		w.remove(sdk.LeasesRoot, root)
	}
}

// From feature level 4 on the leader renews the clients' leases in memory, and decides when they end
// (core/session/leasetime). The tree has only what the next leader needs, as decimal numbers: the data of sdk.LeasesRoot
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
