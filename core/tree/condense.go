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
