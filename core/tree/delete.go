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
	t.unlink(at, path)
	if !w.keep {
		t.limbo = append(t.limbo, at)
	}
	family.pzxid = w.at.Zxid
	last := t.nodes.held(n)
	w.tell(sdk.Change{Kind: sdk.Deleted, Path: path, Version: last.Number}, n, last)
	w.track(at, holder)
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
