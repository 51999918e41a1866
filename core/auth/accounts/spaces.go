package accounts

import (
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// spaceTable holds the spaces. They do not nest, except in the space that enableKeys has made.
type spaceTable struct {
	byName  map[string]*access.Space
	former  []formerSpace // the newest last
	byPath  map[string]*access.Space
	lengths []int // of those paths, and of earlier ones; sorted
}

// formerSpace is a space that was removed. The change log may still have its data.
type formerSpace struct {
	Path  string `json:"path"`
	Until int64  `json:"until"` // the zxid of its removal

	Floors  []keyFloor `json:"floors,omitzero"` // nil below feature level 5
	unsaved []keyFloor // replaces Floors there
}

func newSpaceTable() spaceTable {
	return spaceTable{byName: map[string]*access.Space{}, byPath: map[string]*access.Space{}}
}

func (t *spaceTable) put(s *access.Space) {
	t.byName[s.Name], t.byPath[s.Path] = s, s
	if at, found := slices.BinarySearch(t.lengths, len(s.Path)); !found {
		t.lengths = slices.Insert(t.lengths, at, len(s.Path))
	}
}

func (t *spaceTable) drop(s *access.Space, former formerSpace) {
	delete(t.byName, s.Name)
	delete(t.byPath, s.Path)
	all := append(slices.Clip(t.former), former)
	if len(all) > access.MaxSpaces {
		all[1].inherit(&all[0])
		all = all[1:]
	}
	t.former = all
}

// SpaceOf returns the innermost space that has the node at a path, or nil. The space must not be changed.
func (t *Table) SpaceOf(path string) (found *access.Space) {
	for _, end := range t.spaces.lengths {
		if end > len(path) {
			break
		}
		if end == len(path) || path[end] == '/' {
			if s := t.spaces.byPath[path[:end]]; s != nil && !s.ForKeys {
				return s
			} else if s != nil {
				found = s
			}
		}
	}
	return found
}

// Spaces returns the spaces in the order of their names. They must not be changed.
func (t *Table) Spaces() []*access.Space {
	return slices.SortedFunc(maps.Values(t.spaces.byName), func(a, b *access.Space) int { return strings.Compare(a.Name, b.Name) })
}

// HasSpaces reports whether the cluster has a space, or has had one.
func (t *Table) HasSpaces() bool { return len(t.spaces.byName)+len(t.spaces.former) > 0 }

// WasInSpace reports whether a change with a zxid belongs to a space that was removed since. Only superusers may read it.
func (t *Table) WasInSpace(path string, zxid int64) bool {
	for _, f := range slices.Backward(t.spaces.former) {
		if f.Until < zxid {
			break
		}
		if sdk.Below(path, f.Path) {
			return true
		}
	}
	return false
}

// LastRemoval returns the zxid that has removed the latest space with a path in it, or 0.
func (t *Table) LastRemoval(path string) int64 {
	for _, f := range slices.Backward(t.spaces.former) {
		if sdk.Below(path, f.Path) {
			return f.Until
		}
	}
	return 0
}

// RemovalAfter returns the latest zxid after another that has removed a space at, above or below a path, or 0.
func (t *Table) RemovalAfter(path string, after int64) int64 {
	for _, f := range slices.Backward(t.spaces.former) {
		if f.Until <= after {
			break
		}
		if sdk.Below(path, f.Path) || sdk.Below(f.Path, path) {
			return f.Until
		}
	}
	return 0
}

// FormerFloor returns the zxid after which WasInSpace is sure to know all removed spaces.
func (t *Table) FormerFloor() int64 {
	if len(t.spaces.former) < access.MaxSpaces {
		return 0
	}
	return t.spaces.former[0].Until
}

// Quota implements tree.Roles.
func (t *Table) Quota(path string) (root string, nodes, bytes int64) {
	if s := t.SpaceOf(path); s != nil {
		return s.Path, s.MaxNodes, s.MaxBytes
	}
	return "", 0, 0
}

// SpaceName returns the name of the space with a root. The tree puts it into the refusal of a quota.
func (t *Table) SpaceName(root string) string { return t.spaces.byPath[root].Name }

// spaceOfRole returns the name of the space to which a role belongs, or "".
func spaceOfRole(role string) string {
	if space, _, ok := strings.Cut(role, "."); ok && !IsOfKeys(role) {
		return space
	}
	return ""
}

func isOwnerRole(role string) bool {
	return strings.HasSuffix(role, access.OwnerRole("")) && !IsOfKeys(role)
}
