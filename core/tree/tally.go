package tree

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// tally collects what one transaction does in counted subtrees. It changes the revisions only when the transaction has
// succeeded, so a rollback just drops it.
type tally struct {
	changes []tallied
	pruned  int      // how many of the changes prune has looked at
	ended   int64    // the lease that the transaction ends, or 0
	raised  []number // the roots whose counters the transaction has raised

	// What the operations of kind sdk.OpSetRevision have asked for.
	root     number
	revision int64
	values   map[string]sdk.Revisions // by path
}

// tallied is an effect in a counted subtree.
type tallied struct {
	effect     int // its index
	node, root number
	lease      int64 // to which the node was attached before
}

// track notes the last effect if it is in a counted subtree. lease is the one that its node had before.
func (w *write) track(at number, lease int64) {
	last := len(w.effects) - 1
	if root := w.tree.counters.rootOf(w.effects[last].Path); root != 0 {
		w.tally.changes = append(w.tally.changes, tallied{effect: last, node: at, root: root, lease: lease})
	}
}

// setRevision notes the revision that the transaction shall have.
func (w *write) setRevision(op *sdk.Op) sdk.Code {
	t, y, wants := w.tree, &w.tally, op.Revisions
	root := t.counters.rootOf(op.Path)
	switch {
	case root == 0:
		return sdk.CodeNoNode
	case !w.may(t.nodes.at(root), t.nodes.path(root), sdk.PermAdmin):
		return sdk.CodeNoAuth
	case wants.Modified > sdk.MaxRevision, wants.Writes < 0, wants.Writes > sdk.MaxRevision,
		wants.Writes > 0 && (wants.Created < 1 || wants.Created > wants.Modified),
		y.root != 0 && (y.root != root || y.revision != wants.Modified):
		return sdk.CodeBadArguments
	case wants.Modified <= t.counters.of(root).Modified:
		return sdk.CodeBadVersion
	}
	if y.root == 0 {
		y.root, y.revision, y.values = root, wants.Modified, map[string]sdk.Revisions{}
	}
	if wants.Writes > 0 {
		y.values[op.Path] = wants
	}
	return sdk.OK
}

// prune deletes the nodes that have lost their values and were kept only as parents, if the transaction has left them
// without children. The transaction has succeeded.
func (w *write) prune() {
	y := &w.tally
	for w.keep = false; y.pruned < len(y.changes); y.pruned++ {
		e := &w.effects[y.changes[y.pruned].effect]
		switch {
		case e.many != nil:
			e.many.prune(w)
		case e.Kind == sdk.Deleted:
			parent, _ := sdk.SplitPath(e.Path)
			w.pruneAt(parent)
		case e.Kind != sdk.Created && e.Data == nil:
			w.pruneAt(e.Path)
		}
	}
}

// pruneAt deletes the node at a path if it is such a former parent.
func (w *write) pruneAt(path string) {
	t := w.tree
	at := t.nodes.find(path)
	if at == 0 || !IsCounted(t, path) {
		return
	}
	if v := t.view(at); v.data == nil && v.version != 0 && v.creations > 0 && v.children == 0 && v.holder == 0 && !isSpaceRoot(t, path) {
		w.remove(path, at)
	}
}

// settle gives revisions to the values that the transaction has written, and adds them to its effects. The deleted nodes
// must still have their numbers.
func (y *tally) settle(t *Tree, effects []Effect) {
	c := &t.counters
	for _, change := range y.changes {
		e, counter := &effects[change.effect], c.of(change.root).Modified
		switch {
		case counter == 0: // the transaction has deleted the root
		case e.many != nil:
			e.many.settle(y)
		case change.node != change.root:
			e.Counted = y.count(t, change, e)
		case e.Kind == sdk.Deleted:
			t.layers.touch(t, change.root)
			c.set(change.root, sdk.Revisions{})
			c.roots = slices.DeleteFunc(c.roots, func(root countedRoot) bool { return root.node == change.root })
		default:
			e.Counted = &sdk.Counted{Revision: counter}
		}
	}
}

// count updates the revisions of one node. It returns nil if the node neither has nor had a value.
func (y *tally) count(t *Tree, change tallied, e *Effect) *sdk.Counted {
	before := t.counters.of(change.node)
	if before.Writes == 0 && e.Data == nil {
		return nil
	}
	counted := &sdk.Counted{Revision: y.raise(t, change.root)}
	after := sdk.Revisions{Created: counted.Revision, Modified: counted.Revision, Writes: before.Writes + 1}
	if before.Writes > 0 {
		counted.Before, after.Created = sdk.Value{Revisions: before, Lease: change.lease}, before.Created
	}
	if given, ok := y.values[e.Path]; ok {
		after = given
	}
	if counted.After.Lease = y.ended; e.Data != nil {
		counted.After = sdk.Value{Revisions: after, Lease: t.holders.of(change.node)}
	}
	t.layers.touch(t, change.node)
	t.counters.set(change.node, counted.After.Revisions)
	t.counters.index(change.root).change(change.node, e.Path, before.Writes > 0, e.Data != nil, len(e.Data)-len(e.Before.Data))
	return counted
}

// raise returns the revision of the transaction in a subtree. The first call raises the counter to it.
func (y *tally) raise(t *Tree, root number) int64 {
	counter := t.counters.of(root).Modified
	if slices.Contains(y.raised, root) {
		return counter
	}
	if counter++; root == y.root {
		counter = y.revision
	}
	y.raised = append(y.raised, root)
	t.layers.touch(t, root)
	t.counters.set(root, sdk.Revisions{Modified: counter})
	return counter
}
