package accounts

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Readable is what roles and spaces let a client read of some subtrees at one zxid.
type Readable struct {
	zxid    int64
	roots   []string
	who     []sdk.Identity // ACLs may name them
	rights  sdk.Rights
	keys    []sdk.KeyPerm // the readable ranges that may have nodes in the subtrees
	removed int64         // the zxid of the last removal of a space in the subtrees, which hides its earlier changes
}

// ReadableOf returns what a client with complete identities may read now. zxid is that of the state.
func ReadableOf(t *Table, zxid int64, who []sdk.Identity, roots []string) Readable {
	r := Readable{zxid: zxid, roots: roots, who: who, rights: t.AllRights(who)}
	for _, k := range r.rights.Keys {
		k.Perms &= sdk.PermRead
		if k.Perms != 0 && sharesNodes(string(k.Root), roots) {
			r.keys = append(r.keys, k)
		}
	}
	if !sdk.IsSuper(who) {
		elsewhere := func(f formerSpace) bool { return !sharesNodes(f.Path, roots) }
		r.removed = lastRemoval(slices.DeleteFunc(slices.Clone(t.spaces.former), elsewhere), r.rights)
	}
	return r
}

// Differs reports whether the client may read other nodes or changes than before.
func (r Readable) Differs(before Readable) bool {
	differsAt := func(path string) bool { return (r.rights.At(path)^before.rights.At(path))&sdk.PermRead != 0 }
	differsInside := func(s sdk.SubtreePerm) bool {
		return slices.ContainsFunc(r.roots, func(root string) bool { return sdk.Below(s.Path, root) }) && differsAt(s.Path)
	}
	return r.removed > before.zxid || r.rights.Admin != before.rights.Admin ||
		!slices.Equal(r.who, before.who) || !slices.Equal(r.keys, before.keys) || slices.ContainsFunc(r.roots, differsAt) ||
		slices.ContainsFunc(r.rights.Subtrees, differsInside) || slices.ContainsFunc(before.rights.Subtrees, differsInside)
}

// sharesNodes reports whether the subtree at a path overlaps one of some subtrees.
func sharesNodes(path string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return sdk.Below(path, root) || sdk.Below(root, path) })
}
