package accounts

import (
	"cmp"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// AllowedKeys returns the parts of a span in which roles give a client one of the permissions, in ascending order. It also
// reports whether the parts cover the span. The answer does not depend on which keys exist.
func AllowedKeys(t *Table, who []sdk.Identity, root sdk.KeyRoot, span sdk.KeySpan, perm sdk.Perm) (parts []sdk.KeySpan, all bool) {
	if span.Empty() || span == (sdk.KeySpan{}) {
		return nil, true
	}
	all = true
	open := false // the last part has no end yet
	for _, key := range keyBorders(t, who, root, span) {
		most, _ := t.Rights(who, root.Path(key))
		allowed := most&perm != 0
		if allowed && !open {
			parts = append(parts, sdk.KeySpan{Start: key, End: span.End})
		} else if !allowed && open {
			parts[len(parts)-1].End = key
		}
		open, all = allowed, all && allowed
	}
	return parts, all
}

// keyBorders returns the first key of a span, and the keys in the span at which the rights of a client may change, in
// ascending order. The subtree of the key K has K, and the keys from K/ up to K0.
func keyBorders(t *Table, who []sdk.Identity, root sdk.KeyRoot, span sdk.KeySpan) []string {
	borders := []string{max(span.Start, lowestKey)}
	if span.Single() || t.Changes == 0 {
		return borders
	}
	borders = append(borders, "/", "0") // the keys without a leading slash have a subtree of their own
	top := root.Parent(span.Prefix())
	addSubtree := func(path string) {
		if !sdk.Below(path, top) {
			return
		}
		if key, ok := root.Key(path); ok {
			borders = append(borders, key, key+lowestKey, key+"/", key+"0")
		}
	}
	for path := range t.spaces.byPath {
		addSubtree(path)
	}
	for _, path := range t.grantedPaths(who) {
		addSubtree(path)
	}
	for _, k := range t.keysOf(who) {
		if k.Root == root {
			borders = append(borders, k.Span.Start, cmp.Or(k.Span.End, k.Span.Start+lowestKey))
		}
	}
	borders = slices.DeleteFunc(borders, func(key string) bool { return key == "" || !span.Has(key) })
	slices.Sort(borders)
	return slices.Compact(borders)
}
