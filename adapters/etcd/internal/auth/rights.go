package auth

import (
	"cmp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Rights is what a caller may do to the keys at one moment. It never changes.
type Rights struct {
	sdk.Rights
	Replaced <-chan struct{} // closed when the caller has newer rights

	steps      []step   // in the order of their keys; the first has the lowest key
	everywhere sdk.Perm // at the root and at all keys
	ofKeys     bool     // the caller has one of etcd's roles
	admitted   bool     // the caller has logged in, or may use a key without that
}

// step has the permissions from a key on, up to that of the next step.
type step struct {
	from  string
	perms sdk.Perm
}

const lowestKey = "\x00"

// newRights turns subtrees into ranges. The subtree of the key K has K, and the keys from K/ up to K0. Other keys, such as
// K-1, lie between the two.
func newRights(root sdk.KeyRoot, all sdk.Rights) *Rights {
	borders := []string{lowestKey, "/", "0"} // the keys without a leading slash have a subtree of their own
	for _, subtree := range all.Subtrees {
		if key, ok := root.Key(subtree.Path); ok {
			borders = append(borders, key, key+lowestKey, key+"/", key+"0")
		}
	}
	for _, k := range all.Keys {
		if k.Root == root {
			borders = append(borders, k.Span.Start, cmp.Or(k.Span.End, k.Span.Start+lowestKey))
		}
	}
	slices.Sort(borders)
	r := &Rights{Rights: all, everywhere: all.At(string(root))}
	r.ofKeys = len(all.Keys) > 0
	for _, key := range slices.Compact(borders) {
		perms := all.At(root.Path(key))
		r.steps, r.everywhere, r.admitted = append(r.steps, step{key, perms}), r.everywhere&perms, r.admitted || perms != 0
	}
	return r
}

// Limited reports whether a space or the limit of a token withholds anything from the caller.
func (r *Rights) Limited() bool { return r.everywhere|sdk.PermAdmin != sdk.PermAll }

// Root reports whether the caller counts as etcd's root: it may read and write all keys and their root, as everybody may
// without a space. That makes it no administrator of Grove.
func (r *Rights) Root() bool {
	return r.everywhere&sdk.PermRead != 0 && r.everywhere&sdk.PermWrite != 0
}

// Allow reports whether the caller has one of the permissions at every key that a span can have.
func (r *Rights) Allow(span sdk.KeySpan, perms sdk.Perm) bool {
	if r.everywhere&perms != 0 {
		return true
	}
	i, found := slices.BinarySearchFunc(r.steps, max(span.Start, lowestKey), func(s step, key string) int { return strings.Compare(s.from, key) })
	if !found {
		i--
	}
	for ; r.steps[i].perms&perms != 0; i++ {
		if i+1 == len(r.steps) || !span.Has(r.steps[i+1].from) {
			return true
		}
	}
	return false
}
