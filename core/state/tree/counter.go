package tree

import (
	"iter"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// counterTable holds the revisions of counted subtrees; see sdk.OpCountRevisions. The entry of a value has its revisions.
// The entry of a root has the counter as Modified, and no Writes.
type counterTable struct {
	roots []countedRoot
	pages []*[pageItems]sdk.Revisions // by the number of the node; nil where no node ever had an entry
}

type countedRoot struct {
	path string
	node number
	keys *KeyView
}

// of returns the entry of a node, or the zero value.
func (c *counterTable) of(at number) sdk.Revisions {
	if page := int(at / pageItems); page < len(c.pages) && c.pages[page] != nil {
		return c.pages[page][at%pageItems]
	}
	return sdk.Revisions{}
}

// set stores the entry of a node. The caller has told the images.
func (c *counterTable) set(at number, entry sdk.Revisions) {
	page := int(at / pageItems)
	for len(c.pages) <= page {
		c.pages = append(c.pages, nil)
	}
	if c.pages[page] == nil {
		c.pages[page] = new([pageItems]sdk.Revisions)
	}
	c.pages[page][at%pageItems] = entry
}

// forget clears the entry of a deleted node.
func (c *counterTable) forget(at number) {
	if c.of(at).Writes > 0 {
		c.set(at, sdk.Revisions{})
	}
}

// rootOf returns the root of the counted subtree that has a path, or 0.
func (c *counterTable) rootOf(path string) number {
	for _, root := range c.roots {
		if sdk.Below(path, root.path) {
			return root.node
		}
	}
	return 0
}

// index returns the index of the keys below a root.
func (c *counterTable) index(root number) *keyIndex {
	return c.roots[slices.IndexFunc(c.roots, func(counted countedRoot) bool { return counted.node == root })].keys.index
}

// add makes a node of a tree the root of a counted subtree.
func (c *counterTable) add(t *Tree, path string, at number, counter int64) {
	path = strings.Clone(path)
	c.roots = append(c.roots, countedRoot{path, at, &KeyView{t, &keyIndex{nodes: &t.nodes, root: at, path: sdk.KeyRoot(path)}}})
	c.set(at, sdk.Revisions{Modified: counter})
}

// counted returns what a snapshot for a frontend says of the revisions of a node, or nil.
func (v *view) counted() *sdk.Counted {
	switch {
	case v.revisions.Writes > 0:
		return &sdk.Counted{After: sdk.Value{Revisions: v.revisions, Lease: v.holder}}
	case v.revisions.Modified > 0:
		return &sdk.Counted{Revision: v.revisions.Modified}
	}
	return nil
}

// IsCounted reports whether a path lies below the root of a counted subtree.
func IsCounted(t *Tree, path string) bool {
	parent, _ := sdk.SplitPath(path)
	return t.counters.rootOf(parent) != 0
}

// SkipRevisions raises the counter of every counted subtree by a step. A cluster that goes back to earlier data calls it, so
// that it does not use a revision twice.
func SkipRevisions(t *Tree, step int64) {
	for _, root := range t.counters.roots {
		t.layers.touch(t, root.node)
		t.counters.set(root.node, sdk.Revisions{Modified: t.counters.of(root.node).Modified + step})
	}
}

// countRevisions makes a node the root of a counted subtree.
func (w *write) countRevisions(op *sdk.Op) sdk.Code {
	at, code := w.target(op.Path, sdk.PermAdmin)
	if code != sdk.OK {
		return code
	}
	t, c := w.tree, &w.tree.counters
	for _, root := range c.roots {
		if root.node == at {
			return sdk.OK
		}
		if sdk.Below(root.path, op.Path) || sdk.Below(op.Path, root.path) {
			return sdk.CodeBadArguments
		}
	}
	_, ends := t.expiries.of(at)
	switch {
	case ends, t.nodes.at(at).owner != 0, t.holders.of(at) != 0:
		return sdk.CodeBadArguments
	case at == t.nodes.root, sdk.Below(op.Path, systemPath), sdk.Below(op.Path, sdk.GroveRoot):
		return sdk.CodeBadArguments
	case len(c.roots) >= sdk.MaxCountedSubtrees, !w.spaceMayCount(op.Path):
		return sdk.CodeTooLarge
	}
	t.layers.touch(t, at)
	c.add(t, op.Path, at, 1)
	t.nodes.eachBelow(at, func(node number) bool {
		if data := t.nodes.data(t.nodes.at(node)); data != nil && node != at {
			t.layers.touch(t, node)
			c.set(node, sdk.Revisions{Created: 1, Modified: 1, Writes: 1})
			c.index(at).change(node, t.nodes.path(node), false, true, len(data))
		}
		return true
	})
	return sdk.OK
}

// checkRevision compares the revision of a value, or the counter of a root. It changes nothing.
func (w *write) checkRevision(op *sdk.Op) sdk.Code {
	at, code := w.target(op.Path, sdk.PermRead)
	if code != sdk.OK && code != sdk.CodeNoNode {
		return code
	}
	if w.tree.counters.rootOf(op.Path) == 0 {
		return sdk.CodeNoNode
	}
	has, wants := w.tree.counters.of(at).Modified, op.Revisions.Modified
	if op.Revisions.Created != 0 {
		has, wants = w.tree.counters.of(at).Created, op.Revisions.Created
	}
	if has != wants && (wants != sdk.AnyRevision || has == 0) {
		return sdk.CodeBadVersion
	}
	return sdk.OK
}

// CountedRoots yields the root of each counted subtree, and its revision.
func CountedRoots(t *Tree) iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		for _, root := range t.counters.roots {
			if !yield(root.path, t.counters.of(root.node).Modified) {
				return
			}
		}
	}
}

// PlantRevisions gives an existing value the revisions that it had in another cluster, or a root its counter. The tree must
// have no image.
func PlantRevisions(t *Tree, path string, r sdk.Revisions) { t.counters.set(t.nodes.find(path), r) }

// RaiseRevision sets the counter of a counted subtree to a higher revision.
func RaiseRevision(t *Tree, root string, revision int64) {
	at := t.nodes.find(root)
	t.layers.touch(t, at)
	t.counters.set(at, sdk.Revisions{Modified: revision})
}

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
