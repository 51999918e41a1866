package accounts

import (
	"cmp"
	"slices"
	"sort"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const lowestKey = "\x00" // as the end of a span it means no end

var allKeys = sdk.KeySpan{Start: lowestKey, End: lowestKey}

// disjoint returns the same permissions in the form of sdk.Rights.Keys, in which a search finds a key.
func disjoint(keys []sdk.KeyPerm) (list []sdk.KeyPerm) {
	type border struct {
		root  sdk.KeyRoot
		key   string
		perms sdk.Perm
		opens int // 1 or -1
	}
	var borders []border
	for _, k := range keys {
		if borders = append(borders, border{k.Root, k.Span.Start, k.Perms, 1}); k.Span.End != lowestKey {
			borders = append(borders, border{k.Root, cmp.Or(k.Span.End, k.Span.Start+lowestKey), k.Perms, -1})
		}
	}
	slices.SortFunc(borders, func(a, b border) int { return cmp.Or(cmp.Compare(a.root, b.root), cmp.Compare(a.key, b.key)) })
	var open [sdk.PermAll + 1]int // the spans that have the current key, by their permissions
	for i, b := range borders {
		open[b.perms] += b.opens
		k := sdk.KeyPerm{Root: b.root, Span: sdk.KeySpan{Start: b.key, End: lowestKey}}
		for perms, count := range open {
			if count > 0 {
				k.Perms |= sdk.Perm(perms)
			}
		}
		if i+1 == len(borders) || borders[i+1].root != b.root {
			clear(open[:])
		} else if k.Span.End = borders[i+1].key; k.Span.End == b.key {
			continue
		}
		if k.Perms != 0 {
			list = append(list, k)
		}
	}
	return list
}

// within returns the parts of some ranges that lie in the subtrees of some grants.
func within(keys []sdk.KeyPerm, grants []access.Grant) (parts []sdk.KeyPerm) {
	for _, k := range keys {
		for _, g := range grants {
			for _, span := range spansAt(k.Root, g.Path) {
				if part, overlap := common(k.Span, span); overlap && k.Perms&sdk.Perm(g.Perms) != 0 {
					parts = append(parts, sdk.KeyPerm{Root: k.Root, Span: part, Perms: k.Perms & sdk.Perm(g.Perms)})
				}
			}
		}
	}
	return parts
}

// spansAt returns the keys of a root whose nodes lie at or below a path.
func spansAt(root sdk.KeyRoot, path string) []sdk.KeySpan {
	spans := spansBelow(root, path)
	if key, ok := root.Key(path); ok {
		spans = append(spans, sdk.KeySpan{Start: key})
	}
	return spans
}

// spansBelow returns the keys of a root whose nodes lie below a path.
func spansBelow(root sdk.KeyRoot, path string) []sdk.KeySpan {
	if key, ok := root.Key(path); ok {
		return []sdk.KeySpan{sdk.KeyPrefix(key + "/")}
	}
	switch {
	case sdk.Below(string(root), path):
		return []sdk.KeySpan{allKeys}
	case path == root.Parent("relative"): // the keys without a leading slash
		return []sdk.KeySpan{{Start: lowestKey, End: "/"}, {Start: "0", End: lowestKey}}
	}
	return nil
}

// common returns the keys that two spans have in common, and whether there are any.
func common(a, b sdk.KeySpan) (sdk.KeySpan, bool) {
	both := sdk.KeySpan{Start: max(a.Start, b.Start), End: min(a.End, b.End)} // a single key has the lowest end
	if both.End == lowestKey {
		both.End = max(a.End, b.End)
	}
	return both, a.Has(both.Start) && b.Has(both.Start)
}

// reachesBelow reports whether some disjoint ranges have a key of a root whose node lies below a path.
func reachesBelow(keys []sdk.KeyPerm, root sdk.KeyRoot, path string) bool {
	return slices.ContainsFunc(spansBelow(root, path), func(below sdk.KeySpan) bool {
		after := sort.Search(len(keys), func(i int) bool {
			return cmp.Or(cmp.Compare(keys[i].Root, root), cmp.Compare(keys[i].Span.Start, below.Start)) > 0
		})
		return slices.ContainsFunc(keys[max(after-1, 0):min(after+1, len(keys))], func(k sdk.KeyPerm) bool {
			_, overlap := common(k.Span, below)
			return overlap && k.Root == root
		})
	})
}
