package tree

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// maxSubtreeText limits the bytes of the paths that one deleteTree deletes.
const maxSubtreeText = 32 << 20

// eachBelow calls visit for a node and all below it, in an order that may differ between servers, until visit returns false.
func (t *Tree) eachBelow(root number, visit func(at number) bool) {
	for stack := []number{root}; len(stack) > 0; {
		at := stack[len(stack)-1]
		if stack = stack[:len(stack)-1]; !visit(at) {
			return
		}
		if family := t.nodes.at(at).family; family != 0 {
			for child := t.families.at(family).first; child != 0; child = t.nodes.at(child).next {
				stack = append(stack, child)
			}
		}
	}
}

// Subtree returns the paths at and below a path, children before their parents. The code is CodeNoNode or CodeTooLarge if
// a deleteTree would fail so.
func (t *Tree) Subtree(path string) (paths []string, code sdk.Code) {
	root := t.find(path)
	if root == 0 {
		return nil, sdk.CodeNoNode
	}
	nodes, _ := t.extent(t.nodes.at(root))
	if nodes > sdk.MaxTransactionNodes {
		return nil, sdk.CodeTooLarge
	}
	text := 0
	t.eachBelow(root, func(at number) bool {
		paths = append(paths, t.path(at))
		text += len(paths[len(paths)-1])
		return text <= maxSubtreeText
	})
	if text > maxSubtreeText {
		return nil, sdk.CodeTooLarge
	}
	slices.Sort(paths)
	slices.Reverse(paths)
	return paths, sdk.OK
}

// ChangedBelow reports whether a node below a path was created, set or deleted after a zxid, or the node itself was created
// or is missing. It also reports true for more than sdk.MaxTransactionNodes nodes, without looking at them.
func (t *Tree) ChangedBelow(path string, zxid int64) (changed bool) {
	root := t.find(path)
	if root == 0 {
		return true
	}
	if nodes, _ := t.extent(t.nodes.at(root)); nodes > sdk.MaxTransactionNodes {
		return true
	}
	t.eachBelow(root, func(at number) bool {
		v := t.view(at)
		changed = v.pzxid > zxid || v.czxid > zxid || v.mzxid > zxid && at != root
		return !changed
	})
	return changed
}

// cover counts a subtree towards the limit of the transaction, and reports whether it is within it.
func (w *write) cover(root number) bool {
	nodes, _ := w.tree.extent(w.tree.nodes.at(root))
	w.covered += nodes
	return w.covered <= sdk.MaxTransactionNodes
}

// deleteTree deletes a subtree with ordinary deletes. It needs the journal.
func (w *write) deleteTree(op *sdk.Op) sdk.Code {
	if sdk.ValidatePath(op.Path) != nil || reserved(op.Path) {
		return sdk.CodeBadArguments
	}
	root := w.tree.find(op.Path)
	switch {
	case root == 0:
		return sdk.CodeNoNode
	case !w.may(w.tree.nodes.at(w.tree.nodes.at(root).parent), sdk.PermDelete):
		return sdk.CodeNoAuth
	case !w.cover(root):
		return sdk.CodeTooLarge
	}
	paths, code := w.tree.Subtree(op.Path)
	for i := 0; i < len(paths) && code == sdk.OK; i++ {
		code = w.delete(&sdk.Op{Path: paths[i], Version: sdk.AnyVersion})
	}
	return code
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
	case op.Kind == sdk.OpCheckZxid && w.tree.held(w.tree.nodes.at(at)).Zxid != op.Zxid:
		return sdk.CodeBadVersion
	case op.Kind == sdk.OpCheckBelow && !w.cover(at):
		return sdk.CodeTooLarge
	case op.Kind == sdk.OpCheckBelow && w.tree.ChangedBelow(op.Path, op.Zxid):
		return sdk.CodeBadVersion
	}
	return sdk.OK
}
