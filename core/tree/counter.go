package tree

import (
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
