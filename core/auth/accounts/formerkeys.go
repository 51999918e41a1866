package accounts

import (
	"cmp"
	"slices"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// The earlier revisions of keys outlast their space, and a revision does not tell its zxid. So a former space notes the
// revision that each counted subtree had at the removal. Below feature level 5 a snapshot has no room for that. A member
// that loads one then takes the present revision, and so hides more than it must.

// keyFloor says that only superusers may read the keys of a former space before a revision.
type keyFloor struct {
	Root     sdk.KeyRoot `json:"root"`
	Czxid    int64       `json:"czxid"` // of the root: a new one counts from 1 again
	Revision int64       `json:"revision"`
	All      bool        `json:"all,omitempty"` // it holds for all keys, because the table has forgotten the space
}

// floorsOf returns the present revisions of the subtrees that can have had keys of a former space.
func floorsOf(f *formerSpace, nodes *tree.Tree) (floors []keyFloor) {
	for root, revision := range tree.CountedRoots(nodes) {
		if stat, _ := nodes.Stat(root); stat.Czxid < f.Until && (sdk.Below(root, f.Path) || sdk.Below(f.Path, root)) {
			floors = append(floors, keyFloor{Root: sdk.KeyRoot(root), Czxid: stat.Czxid, Revision: revision})
		}
	}
	slices.SortFunc(floors, func(a, b keyFloor) int { return cmp.Compare(a.Root, b.Root) })
	return floors
}

// setFloors stores the floors of a former space. With saved, they become part of the replicated state.
func (f *formerSpace) setFloors(floors []keyFloor, saved bool) {
	if saved {
		f.Floors, f.unsaved = append([]keyFloor{}, floors...), nil
	} else {
		f.unsaved = floors
	}
}

// inherit takes over the floors of the former space before it, which the table forgets. It keeps one for each root.
func (f *formerSpace) inherit(forgotten *formerSpace) {
	floors := slices.Clone(f.Floors)
	for _, floor := range forgotten.Floors {
		floor.All = true
		if !slices.ContainsFunc(floors, func(other keyFloor) bool { return other.All && other.Root == floor.Root }) {
			floors = append(floors, floor)
		}
	}
	f.Floors = floors
}

// GuessFloors gives floors to the spaces that were removed below feature level 5. Call it after loading a state, and with
// saved when the cluster reaches that level. It takes the space at a root whose clients have had users for one that they
// have removed themselves.
func GuessFloors(t *Table, nodes *tree.Tree, saved bool) {
	former := slices.Clone(t.spaces.former) // an image may share the list
	for i := range former {
		switch f := &former[i]; {
		case f.Floors != nil:
		case t.Keys[sdk.KeyRoot(f.Path)].Changes > 0:
			f.setFloors(nil, saved)
		default:
			f.setFloors(floorsOf(f, nodes), saved)
		}
	}
	t.spaces.former = former
}

// HiddenKeys lists the keys of removed spaces, each with the first revision at which it had no space.
type HiddenKeys []hiddenSpan

type hiddenSpan struct {
	span  sdk.KeySpan
	floor int64
}

// KeysHiddenAt returns the keys of a root that only superusers may read at a revision.
func KeysHiddenAt(t *Table, nodes *tree.Tree, root sdk.KeyRoot, revision int64) (hidden HiddenKeys) {
	for i := range t.spaces.former {
		f := &t.spaces.former[i]
		floors := f.Floors
		if floors == nil {
			floors = f.unsaved
		}
		for _, floor := range floors {
			if floor.Root != root || floor.Revision <= revision {
				continue
			}
			if stat, _ := nodes.Stat(string(root)); stat.Czxid != floor.Czxid {
				continue
			}
			spans := spansAt(root, f.Path)
			if floor.All {
				spans = []sdk.KeySpan{allKeys}
			}
			for _, span := range spans {
				hidden = append(hidden, hiddenSpan{span, floor.Revision})
			}
		}
	}
	return hidden
}

// Floor returns the oldest revision at which no key of a span is hidden, or 0.
func (h HiddenKeys) Floor(span sdk.KeySpan) (floor int64) {
	for _, each := range h {
		if _, overlap := common(each.span, span); overlap {
			floor = max(floor, each.floor)
		}
	}
	return floor
}
