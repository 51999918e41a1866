package tree

import (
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
}

// of returns the lease to which a node is attached, or 0.
func (h *holderTable) of(node number) int64 {
	if len(h.byNode) == 0 {
		return 0
	}
	return h.byNode[node]
}

// hold attaches a node to a lease, or with 0 detaches it.
func (t *Tree) hold(node number, id int64) {
	h := &t.holders
	old := h.of(node)
	if old == id {
		return
	}
	t.layers.touch(t, node)
	if old != 0 {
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

// Holder returns the lease to which the node at a path is attached, or 0.
func (t *Tree) Holder(path string) int64 { return t.holders.of(t.find(path)) }

// attached returns the paths of the nodes of a lease in ascending order.
func (t *Tree) attached(id int64) []string {
	paths := make([]string, 0, len(t.holders.byLease[id]))
	for node := range t.holders.byLease[id] {
		paths = append(paths, t.path(node))
	}
	slices.Sort(paths)
	return paths
}

func leasePath(id int64) string { return sdk.LeasesRoot + "/" + strconv.FormatInt(id, 10) }

// leaseID returns the id of the lease whose node has a path.
func leaseID(path string) (id int64, ok bool) {
	name, ok := strings.CutPrefix(path, sdk.LeasesRoot+"/")
	id, err := strconv.ParseInt(name, 10, 64)
	return id, ok && err == nil && id > 0 && path == leasePath(id)
}

// findLease returns the node of a lease that a client may use. Before feature level 3 a client could create a node with
// such a path, which is no lease unless it has a time to live, no children and no owner.
func (t *Tree) findLease(who []sdk.Identity, id int64) (number, sdk.Code) {
	at := t.find(leasePath(id))
	l, _ := t.leases.of(at)
	switch {
	case id <= 0 || l.ttl == 0 || t.children(t.nodes.at(at)) > 0 || t.nodes.at(at).owner != 0:
		return 0, sdk.CodeNoLease
	case !Permits(t.entries(t.nodes.at(at)), who, sdk.PermWrite):
		return 0, sdk.CodeNoAuth
	}
	return at, sdk.OK
}

func (t *Tree) leaseResult(at number, id int64) sdk.Result {
	l, _ := t.leases.of(at)
	return sdk.Result{Stat: t.stat(at), Attributes: &sdk.Attributes{TTL: l.ttl, Lease: id}}
}

func (t *Tree) getLease(who []sdk.Identity, id int64) (sdk.Result, sdk.Code) {
	at, code := t.findLease(who, id)
	if code != sdk.OK {
		return sdk.Result{}, code
	}
	result := t.leaseResult(at, id)
	result.Children = t.attached(id)
	return result, sdk.OK
}

// readable lets programs that walk the whole tree read the nodes of the leases.
var readable = sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Anyone}

// grantLease creates the node of a lease. A new id is the zxid of the transaction, so it is never given out twice.
func (w *write) grantLease(op *sdk.Op) (sdk.Result, sdk.Code) {
	if op.TTL < sdk.MinLeaseTTL || op.TTL > sdk.MaxLeaseTTL || op.Lease < 0 {
		return sdk.Result{}, sdk.CodeBadArguments
	}
	users := op.ACL
	if len(users) == 0 {
		if users = []sdk.ACL{{Perms: sdk.PermWrite, Identity: sdk.Anyone}}; proved(w.who.Identities) {
			users[0].Identity = sdk.Identity{Scheme: schemeAuth}
		}
	}
	acl, ok := resolveACL(append(slices.Clip(users), readable), w.who.Identities)
	if !ok || len(op.ACL) > sdk.MaxLeaseACL {
		return sdk.Result{}, sdk.CodeInvalidACL
	}
	t, id := w.tree, op.Lease
	if id == 0 {
		for id = w.at.Zxid; id < math.MaxInt64 && t.find(leasePath(id)) != 0; { // a client has chosen that id
			id++
		}
	}
	root := t.find(sdk.LeasesRoot)
	switch {
	case t.find(leasePath(id)) != 0:
		return sdk.Result{}, sdk.CodeNodeExists
	case root == 0:
		root = w.make(t.find(systemPath), sdk.LeasesRoot, &sdk.Op{}, []sdk.ACL{readable})
	case t.nodes.at(root).owner != 0:
		return sdk.Result{}, sdk.CodeNoChildrenForEphemerals
	case t.children(t.nodes.at(root)) >= sdk.MaxLeases:
		return sdk.Result{}, sdk.CodeTooLarge
	}
	at := w.make(root, leasePath(id), &sdk.Op{Kind: sdk.OpCreateTTL, Mode: sdk.ModeTTL, TTL: op.TTL}, acl)
	return t.leaseResult(at, id), sdk.OK
}

// useLease renews or revokes a lease.
func (w *write) useLease(op *sdk.Op) (sdk.Result, sdk.Code) {
	t := w.tree
	at, code := t.findLease(w.who.Identities, op.Lease)
	if code != sdk.OK {
		return sdk.Result{}, code
	}
	if op.Kind == sdk.OpRevokeLease {
		w.endLease(op.Lease, at)
		return sdk.Result{}, sdk.OK
	}
	n := t.nodes.at(at)
	w.rewrite(at, leasePath(op.Lease), nil, t.revision(n), t.held(n))
	return t.leaseResult(at, op.Lease), sdk.OK
}

// endLease deletes the nodes of a lease, children before their parents, and then the lease. A node that has other children
// loses its data. No permission is needed.
func (w *write) endLease(id int64, at number) {
	t := w.tree
	w.tally.ended = id
	for _, path := range slices.Backward(t.attached(id)) {
		node := t.find(path)
		if n := t.nodes.at(node); t.children(n) > 0 {
			w.rewrite(node, path, nil, t.revision(n), t.held(n))
			t.hold(node, 0)
		} else {
			w.remove(path, node)
		}
	}
	w.prune() // the effects on the nodes of leases come last
	root := t.nodes.at(at).parent
	if w.remove(leasePath(id), at); t.children(t.nodes.at(root)) == 0 {
		w.remove(sdk.LeasesRoot, root)
	}
}
