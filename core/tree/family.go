package tree

import "sync/atomic"

// family is what a node has once it has had a child: the children that are there now, and how much there is below it.
// Every node on the way from the root to a write is counted up or down with it, so that nobody ever has to walk a subtree
// to know its size.
type family struct {
	first     number // of the children, the latest first
	children  uint32
	listed    int64  // bytes of their names in a reply, each with its length
	below     amount // at any depth
	creations int64  // of children, ever
	pzxid     int64

	// sorted holds the names once somebody has asked for them. Readers, of which many run at once, put the list here; two
	// that do so at the same time put equal ones.
	sorted atomic.Pointer[list]
}

// amount is a number of nodes, the bytes of their data, and the bytes of their names and ACLs.
type amount struct{ nodes, bytes, meta int64 }

func (a *amount) add(b amount) {
	a.nodes, a.bytes, a.meta = a.nodes+b.nodes, a.bytes+b.bytes, a.meta+b.meta
}

func (a amount) negated() amount { return amount{-a.nodes, -a.bytes, -a.meta} }

// size returns the amount of a node alone. An ACL counts for each node that has it.
func (t *nodeTable) size(n *node) amount {
	name, _, data := t.records.at(n.record)
	return amount{1, int64(len(data)), int64(len(name)) + t.acls.at(n.acl).text}
}

// household is the family of a node, made if it has none.
func (t *nodeTable) household(n *node) *family {
	if n.family == 0 {
		n.family = t.families.put()
		t.families.at(n.family).pzxid = n.czxid
	}
	return t.families.at(n.family)
}

// children is how many a node has.
func (t *nodeTable) children(n *node) int64 {
	if n.family == 0 {
		return 0
	}
	return int64(t.families.at(n.family).children)
}

// creations is how many children a node ever had: the number of the next sequential one.
func (t *nodeTable) creations(n *node) int64 {
	if n.family == 0 {
		return 0
	}
	return t.families.at(n.family).creations
}

// child is the one of this name, or 0.
func (t *nodeTable) child(parent number, name string) number {
	if t.at(parent).family == 0 {
		return 0
	}
	return t.index.find(t.index.hash(parent, name), func(at number) bool {
		n := t.at(at)
		return n.parent == parent && t.name(n) == name
	})
}

// adopt makes child, which knows its parent, one of its children: the first of them, or where it was when it left. That
// is still there as long as what came and went after it is taken back before it.
func (t *nodeTable) adopt(at number, pathLength int, back bool) {
	n := t.at(at)
	f := t.household(t.at(n.parent))
	if !back {
		n.prev, n.next = 0, f.first
	}
	t.enlist(f, at, n, t.name(n), pathLength)
}

// enlist puts a node between the siblings that it points to, and into the index.
func (t *nodeTable) enlist(f *family, at number, n *node, name string, pathLength int) {
	if n.prev == 0 {
		f.first = at
	} else {
		t.at(n.prev).next = at
	}
	if n.next != 0 {
		t.at(n.next).prev = at
	}
	f.children++
	f.listed += 4 + int64(len(name))
	t.count, t.text, t.nameBytes = t.count+1, t.text+int64(pathLength), t.nameBytes+int64(len(name))
	f.changed(name, false)
	t.index.add(t.index.hash(n.parent, name), at)
}

// disinherit is the opposite of adopt. The child goes on knowing its parent, and the children it stood between.
func (t *nodeTable) disinherit(at number, pathLength int) {
	n := t.at(at)
	f := t.families.at(t.at(n.parent).family)
	if n.prev == 0 {
		f.first = n.next
	} else {
		t.at(n.prev).next = n.next
	}
	if n.next != 0 {
		t.at(n.next).prev = n.prev
	}
	f.children--
	name := t.name(n)
	f.listed -= 4 + int64(len(name))
	t.count, t.text, t.nameBytes = t.count-1, t.text-int64(pathLength), t.nameBytes-int64(len(name))
	f.changed(name, true)
	t.index.drop(t.index.hash(n.parent, name), at)
}

// names lists the children in ascending order; it is never nil. The list is shared with everyone who asks until a child
// comes or goes: it must not be changed.
func (t *nodeTable) names(n *node) []string {
	if n.family == 0 {
		return []string{}
	}
	f := t.families.at(n.family)
	held := f.sorted.Load()
	switch {
	case held.missing():
		held = t.order(f)
	case len(held.changes) > 0:
		held = held.merge(held.changes, int64(f.children))
	default:
		return held.names
	}
	f.sorted.Store(held)
	return held.names
}

// changed has the list know of a child that has come or gone.
func (f *family) changed(name string, gone bool) {
	if held := f.sorted.Load(); held != nil && !held.note(name, gone) {
		f.sorted.Store(nil)
	}
}

// crowd is the family of a node if it is large, else nil.
func (t *nodeTable) crowd(at number) *family {
	if at == 0 || t.children(t.at(at)) < longList {
		return nil
	}
	return t.families.at(t.at(at).family)
}

// eachBelow calls visit for a node and all below it, in an order that may differ between servers, until visit returns false.
func (t *nodeTable) eachBelow(root number, visit func(at number) bool) {
	for stack := []number{root}; len(stack) > 0; {
		at := stack[len(stack)-1]
		if stack = stack[:len(stack)-1]; !visit(at) {
			return
		}
		if family := t.at(at).family; family != 0 {
			for child := t.families.at(family).first; child != 0; child = t.at(child).next {
				stack = append(stack, child)
			}
		}
	}
}

// grow counts, in every node above, what has come below it.
func (t *nodeTable) grow(n *node, growth amount) {
	for above := t.at(n.parent); above != n; n, above = above, t.at(above.parent) {
		t.families.at(above.family).below.add(growth)
	}
}

// extent returns how much there is at a node and below it. For the node 0 that is nothing.
func (t *nodeTable) extent(at number) (there amount) {
	if at != 0 {
		n := t.at(at)
		if there = t.size(n); n.family != 0 {
			there.add(t.families.at(n.family).below)
		}
	}
	return there
}
