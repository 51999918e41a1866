package tree

import (
	"cmp"
	"iter"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// plainEffects is the number of effects after which a transaction condenses its deletes.
const plainEffects = 64

// Condense lets one Effect stand for many deletes from now on, which then take 8 bytes each. Such an effect has no kind and
// no path. Those below /grove and /zookeeper are never condensed. The caller reads all effects with [All], and then calls
// [Release].
func Condense(t *Tree) { t.condenses = true }

// Release frees the nodes of the condensed effects, which must not be read afterwards. It needs the tree alone.
func Release(t *Tree) {
	if t.pinned > 0 {
		count := t.pinned
		t.pinned = 0
		t.bury(count)
	}
}

// Condensed reports whether one of the effects stands for many.
func Condensed(effects []Effect) bool {
	return len(effects) > plainEffects && slices.ContainsFunc(effects, func(e Effect) bool { return e.many != nil })
}

// Count returns the number of effects that [All] yields.
func Count(effects []Effect) (count int) {
	for i := range effects {
		count += effects[i].len()
	}
	return count
}

// All yields the effects in their order, and expands the condensed ones. It may reuse an Effect, also in another call, but
// not what that refers to.
func All(effects []Effect) iter.Seq[*Effect] {
	return func(yield func(*Effect) bool) {
		for i := range effects {
			for j := range effects[i].len() {
				if !yield(effects[i].at(j)) {
					return
				}
			}
		}
	}
}

func (e *Effect) len() int {
	if e.many == nil {
		return 1
	}
	return len(e.many.steps)
}

func (e *Effect) at(i int) *Effect {
	if e.many == nil {
		return e
	}
	return e.many.effect(i)
}

// KeyEffects returns the effects on the values below a root, in the order of etcd's events. It returns nil unless some of
// them are condensed. No two of them have the same key.
func KeyEffects(effects []Effect, root sdk.KeyRoot) iter.Seq[*Effect] {
	first := slices.IndexFunc(effects, func(e Effect) bool { return e.many != nil && e.many.index != nil && e.many.index.path == root })
	if first < 0 {
		return nil
	}
	all := oncePerKey(effects)
	if d := effects[first].many; d.ended != 0 {
		all = sortedByKey(effects, d.index)
	}
	return func(yield func(*Effect) bool) {
		for e := range all {
			if e.Counted != nil && e.Path != string(root) && sdk.Below(e.Path, string(root)) && !yield(e) {
				return
			}
		}
	}
}

// oncePerKey works like All, but joins the effects on one value in the place of the first. The last of several is never
// condensed: it writes the value, or deletes a node that the transaction has written.
func oncePerKey(effects []Effect) iter.Seq[*Effect] {
	return func(yield func(*Effect) bool) {
		lasts := map[string]*Effect{} // by path; nil after it was joined
		for i := range effects {
			if e := &effects[i]; e.Counted != nil {
				lasts[e.Path] = e
			}
		}
		for e := range All(effects) {
			if last, ok := lasts[e.Path]; ok && e.Counted != nil && last != e {
				if last == nil {
					continue
				}
				joined := *last
				joined.Before = e.Before
				joined.Counted = &sdk.Counted{Revision: e.Counted.Revision, Before: e.Counted.Before, After: last.Counted.After}
				lasts[e.Path], e = nil, &joined
			}
			if !yield(e) {
				return
			}
		}
	}
}

// sortedByKey yields the effects of a lease's end that have no key in an index, and then the others in the order of their
// keys.
func sortedByKey(effects []Effect, index *keyIndex) iter.Seq[*Effect] {
	type place struct{ effect, step int32 }
	spell := func(dst []byte, p place) []byte {
		e := &effects[p.effect]
		if e.many != nil {
			return index.appendKey(dst, e.many.steps[p.step].node)
		}
		key, _ := index.path.Key(e.Path)
		return append(dst, key...)
	}
	return func(yield func(*Effect) bool) {
		places := make([]place, 0, Count(effects))
		for i := range effects {
			for j := range effects[i].len() {
				e := effects[i].at(j)
				if _, ok := index.path.Key(e.Path); ok && e.Counted != nil {
					places = append(places, place{int32(i), int32(j)})
				} else if !yield(e) {
					return
				}
			}
		}
		slices.Reverse(places) // they are then nearly sorted
		var x, y []byte
		slices.SortFunc(places, func(a, b place) int {
			x, y = spell(x[:0], a), spell(y[:0], b)
			return cmp.Compare(lent(x), lent(y))
		})
		for _, p := range places {
			if !yield(effects[p.effect].at(int(p.step))) {
				return
			}
		}
	}
}

// maxSteps limits one list of deletes, so that growing it never copies much.
const maxSteps = 2048

// deletes is a list of consecutive deletes of one transaction, all in the same counted subtree or in none. It has one entry
// in each of the effects, the journal and the tally. It holds little more than the numbers of the nodes, because a node in
// limbo still has its name, data, ACL, expiry, lease and revisions.
type deletes struct {
	tree    *Tree
	root    number // of the counted subtree, or 0
	steps   []step
	cleared []clearing
	kinds   map[number]expiry // of the deleted nodes that had an expiry

	// A rollback restores these.
	pzxids   []formerPzxid
	expiries []expiringNode

	// settle sets these.
	index    *keyIndex
	revision int64
	ended    int64 // the lease that the transaction ends, or 0

	expanded Effect // the last result of effect
}

// step is one delete.
type step struct {
	node    number
	cleared uint32 // 0 if the node is gone; otherwise it has only lost its value, and this is 1 + its index in cleared
}

// clearing is what a node had before it lost its value.
type clearing struct {
	data     []byte
	revision revision
	value    sdk.Value
}

type formerPzxid struct {
	parent number
	pzxid  int64
}

// deletesFor returns the list to which a transaction adds the delete of a node, or nil if that needs an effect of its own.
func deletesFor(w *write, path string, at number) *deletes {
	t, last := w.tree, len(w.effects)-1
	if len(w.effects)-w.told < plainEffects || !t.condenses || sdk.Below(path, systemPath) || sdk.Below(path, sdk.GroveRoot) {
		return nil
	}
	root := t.counters.rootOf(path)
	if root == at || w.repeats && t.nodes.held(t.nodes.at(at)).Zxid == w.at.Zxid { // see oncePerKey
		return nil
	}
	if d := w.effects[last].many; d != nil && d.root == root && len(d.steps) < maxSteps {
		return d
	}
	d := &deletes{tree: t, root: root, kinds: make(map[number]expiry)}
	w.effects = append(w.effects, Effect{many: d})
	w.note(undo{kind: manyDeleted, many: d})
	if root != 0 {
		w.tally.changes = append(w.tally.changes, tallied{effect: last + 1, root: root})
	}
	return d
}

// remove works like write.remove. The node keeps its lease and its revisions until it is buried, so images need no copy.
func (d *deletes) remove(w *write, path string, at number) {
	t, n := d.tree, d.tree.nodes.at(at)
	family := t.nodes.household(t.nodes.at(n.parent))
	l, expires := t.expiries.of(at)
	if expires {
		d.kinds[at] = l
	}
	if w.keep {
		if expires {
			d.expiries = append(d.expiries, expiringNode{l, at, n.owner != 0})
		}
		if family.pzxid != w.at.Zxid {
			d.pzxids = append(d.pzxids, formerPzxid{n.parent, family.pzxid})
		}
	} else {
		t.limbo = append(t.limbo, at)
	}
	t.unlinkAttached(at, path)
	t.holders.leave(at)
	family.pzxid = w.at.Zxid
	d.steps = append(d.steps, step{node: at})
}

// clearValue works like write.clearValue.
func (d *deletes) clearValue(at number, now Stamp) {
	t, n := d.tree, d.tree.nodes.at(at)
	before := clearing{data: t.nodes.data(n), revision: t.nodes.revision(n), value: sdk.Value{Lease: t.holders.of(at)}}
	t.setData(at, nil, before.revision.written(n, now, next(before.revision.version)))
	t.hold(at, 0)
	d.cleared = append(d.cleared, before)
	d.steps = append(d.steps, step{at, uint32(len(d.cleared))})
}

// commit sends the deleted nodes to limbo.
func (d *deletes) commit() {
	for _, s := range d.steps {
		if s.cleared == 0 {
			d.tree.limbo = append(d.tree.limbo, s.node)
		}
	}
	d.pzxids, d.expiries = nil, nil
}

// rollBack takes the deletes back, the latest first.
func (d *deletes) rollBack() {
	t := d.tree
	for _, s := range slices.Backward(d.steps) {
		if s.cleared == 0 {
			t.link(s.node, t.nodes.path(s.node), true)
			t.holders.set(s.node, t.holders.forget(s.node))
			continue
		}
		before := &d.cleared[s.cleared-1]
		t.setData(s.node, before.data, before.revision)
		t.hold(s.node, before.value.Lease)
	}
	for _, l := range d.expiries {
		t.expiries.give(l.node, l.expiry, l.ephemeral)
	}
	for _, former := range d.pzxids {
		t.nodes.household(t.nodes.at(former.parent)).pzxid = former.pzxid
	}
}

// prune does the work of write.prune for each step, which may add more steps.
func (d *deletes) prune(w *write) {
	nodes := &d.tree.nodes
	for i := 0; i < len(d.steps); i++ {
		at := d.steps[i].node
		if d.steps[i].cleared == 0 {
			at = nodes.at(at).parent
		}
		// If the transaction repeats a key, another node may have the path by now.
		if n := nodes.at(at); w.repeats || nodes.children(n) == 0 && nodes.data(n) == nil && nodes.revision(n).version != 0 {
			w.pruneAt(nodes.path(at))
		}
	}
}

// settle does the work of tally.count for each step.
func (d *deletes) settle(y *tally) {
	t := d.tree
	d.index, d.ended = t.counters.index(d.root), y.ended
	for _, s := range d.steps {
		revisions, data := t.counters.of(s.node), t.nodes.data(t.nodes.at(s.node))
		if revisions.Writes == 0 {
			continue
		}
		if s.cleared != 0 {
			before := &d.cleared[s.cleared-1]
			before.value.Revisions, data = revisions, before.data
			t.counters.set(s.node, sdk.Revisions{}) // clearValue has told the images
		}
		d.revision = y.raise(t, d.root)
		d.index.change(s.node, t.nodes.path(s.node), true, false, -len(data))
	}
}

// effect returns that of a step. The next call overwrites it.
func (d *deletes) effect(i int) *Effect {
	t, s, e := d.tree, d.steps[i], &d.expanded
	n := t.nodes.at(s.node)
	*e = Effect{ACL: t.nodes.entries(n), ParentACL: t.nodes.entries(t.nodes.at(n.parent)), Before: t.nodes.held(n)}
	e.Change = sdk.Change{Kind: sdk.Deleted, Path: t.nodes.path(s.node), Version: e.Before.Number, Owner: t.owners.session(n.owner)}
	value := sdk.Value{Revisions: t.counters.of(s.node), Lease: t.holders.of(s.node)}
	if s.cleared != 0 {
		before := &d.cleared[s.cleared-1]
		e.Kind, value = sdk.Changed, before.value
		e.Before = Version{Stamp: before.revision.stamp(n), Number: before.revision.version, Data: before.data}
	} else {
		l, expires := d.kinds[s.node]
		e.Attributes = t.lastAttributes(s.node, l, expires)
	}
	if value.Writes > 0 {
		e.Counted = &sdk.Counted{Revision: d.revision, Before: value, After: sdk.Value{Lease: d.ended}}
	}
	return e
}
