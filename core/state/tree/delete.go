package tree

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// delete removes a node that has no children. The permission is asked of its parent, before the node itself is looked
// for. Clients observe the order of the checks.
func (w *write) delete(op *sdk.Op) sdk.Code {
	above, _, ok := cut(op.Path)
	if !ok || reserved(op.Path) {
		return sdk.CodeBadArguments
	}
	parent := w.tree.nodes.find(above)
	if parent == 0 {
		return sdk.CodeNoNode
	}
	if !w.may(w.tree.nodes.at(parent), op.Path, sdk.PermDelete) {
		return sdk.CodeNoAuth
	}
	at := w.tree.nodes.find(op.Path)
	if at == 0 {
		return sdk.CodeNoNode
	}
	switch n := w.tree.nodes.at(at); {
	case !matches(op.Version, w.tree.nodes.revision(n).version):
		return sdk.CodeBadVersion
	case w.tree.nodes.children(n) > 0:
		return sdk.CodeNotEmpty
	}
	w.remove(op.Path, at)
	return sdk.OK
}

// remove takes a childless node out of the tree.
func (w *write) remove(path string, at number) {
	if d := deletesFor(w, path, at); d != nil {
		d.remove(w, path, at)
		return
	}
	t, n := w.tree, w.tree.nodes.at(at)
	l, expires := t.expiries.of(at)
	family := t.nodes.household(t.nodes.at(n.parent))
	holder := t.holders.of(at)
	w.note(undo{kind: sdk.Deleted, path: path, node: at, expiry: l, expires: expires, holder: holder, pzxid: family.pzxid})
	attributes := t.lastAttributes(at, l, expires)
	t.unlink(at, path)
	if !w.keep {
		t.limbo = append(t.limbo, at)
	}
	family.pzxid = w.at.Zxid
	last := t.nodes.held(n)
	w.tell(sdk.Change{Kind: sdk.Deleted, Path: path, Version: last.Number}, n, last)
	w.effects[len(w.effects)-1].Attributes = attributes
	w.track(at, holder)
}

// lastAttributes returns the Attributes for the effect of a delete.
func (t *Tree) lastAttributes(at number, l expiry, expires bool) *sdk.Attributes {
	creations, lease := t.nodes.creations(t.nodes.at(at)), t.holders.of(at)
	if creations == 0 && lease == 0 && !expires {
		return nil
	}
	return &sdk.Attributes{Sequence: creations, TTL: l.ttl, Lease: lease, Container: expires && l.ttl == 0}
}

// clearValue takes the data and the lease from a node that stays as a parent.
func (w *write) clearValue(path string, at number) {
	if d := deletesFor(w, path, at); d != nil {
		d.clearValue(at, w.at)
		return
	}
	t, n := w.tree, w.tree.nodes.at(at)
	w.rewrite(at, path, nil, t.nodes.revision(n), t.nodes.held(n))
	t.hold(at, 0)
}

// reserved reports whether the node belongs to the tree itself and can never be deleted.
func reserved(path string) bool { return slices.Contains(reservedPaths, path) }

// Budget counts the nodes that the operations of one transaction reach without naming them. Its zero value is unused.
type Budget struct {
	ForKeys     bool // the transaction is one on keys, so sdk.MaxPutParents and the limits of leased nodes do not apply
	nodes, text int64
}

// Spend counts nodes and the bytes of their paths, and reports whether the transaction is still within its limits.
func (b *Budget) Spend(nodes, text int64) bool {
	b.nodes, b.text = b.nodes+nodes, b.text+text
	return b.nodes <= sdk.MaxTransactionNodes && b.text <= sdk.MaxTransactionPaths
}

// Subtree returns the paths at and below a path, children before their parents. The code is CodeNoNode or CodeTooLarge if
// a deleteTree would fail so.
func (t *Tree) Subtree(path string, budget *Budget) (paths []string, code sdk.Code) {
	root := t.nodes.find(path)
	if root == 0 {
		return nil, sdk.CodeNoNode
	}
	within := budget.Spend(t.nodes.extent(root).nodes, 0) // if not, the walk ends at its first node
	t.nodes.eachBelow(root, func(at number) bool {
		paths = append(paths, t.nodes.path(at))
		within = budget.Spend(0, int64(len(paths[len(paths)-1])))
		return within
	})
	if !within {
		return nil, sdk.CodeTooLarge
	}
	slices.Sort(paths)
	slices.Reverse(paths)
	return paths, sdk.OK
}

// ChangedBelow reports whether a node below a path was created, set or deleted after a zxid, or the node itself was created
// or is missing. It also reports true for more than sdk.MaxTransactionNodes nodes, without looking at them.
func (t *Tree) ChangedBelow(path string, zxid int64) (changed bool) {
	root := t.nodes.find(path)
	if root == 0 || t.nodes.extent(root).nodes > sdk.MaxTransactionNodes {
		return true
	}
	t.nodes.eachBelow(root, func(at number) bool {
		v := t.view(at)
		changed = v.pzxid > zxid || v.czxid > zxid || v.mzxid > zxid && at != root
		return !changed
	})
	return changed
}

// deleteTree deletes a subtree with ordinary deletes. It needs the journal.
func (w *write) deleteTree(op *sdk.Op) sdk.Code {
	if _, code := w.subtreeToDelete(op.Path); code != sdk.OK {
		return code
	}
	paths, code := w.tree.Subtree(op.Path, &w.budget)
	for i := 0; i < len(paths) && code == sdk.OK; i++ {
		code = w.delete(&sdk.Op{Path: paths[i], Version: sdk.AnyVersion})
	}
	return code
}

// subtreeToDelete finds the root of a subtree, and asks its parent for the permission to delete it.
func (w *write) subtreeToDelete(path string) (number, sdk.Code) {
	if sdk.ValidatePath(path) != nil || reserved(path) {
		return 0, sdk.CodeBadArguments
	}
	root := w.tree.nodes.find(path)
	switch {
	case root == 0:
		return 0, sdk.CodeNoNode
	case !w.may(w.tree.nodes.at(w.tree.nodes.at(root).parent), path, sdk.PermDelete):
		return 0, sdk.CodeNoAuth
	}
	return root, sdk.OK
}

// checkExactly does checkZxid, checkAbsent or checkBelow. It changes nothing.
func (w *write) checkExactly(op *sdk.Op) sdk.Code {
	at, code := w.target(op.Path, sdk.PermRead)
	switch {
	case op.Kind == sdk.OpCheckAbsent && code == sdk.CodeNoNode:
		return sdk.OK
	case code != sdk.OK:
		return code
	case op.Kind == sdk.OpCheckAbsent:
		return sdk.CodeNodeExists
	case op.Kind == sdk.OpCheckZxid && w.tree.nodes.held(w.tree.nodes.at(at)).Zxid != op.Zxid:
		return sdk.CodeBadVersion
	case op.Kind == sdk.OpCheckBelow && !w.budget.Spend(w.tree.nodes.extent(at).nodes, 0):
		return sdk.CodeTooLarge
	case op.Kind == sdk.OpCheckBelow && w.tree.ChangedBelow(op.Path, op.Zxid):
		return sdk.CodeBadVersion
	}
	return sdk.OK
}
