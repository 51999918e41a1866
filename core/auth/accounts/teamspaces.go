package accounts

import (
	"maps"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// This file has what the state needs to implement tree.Spaces.

// TeamRoot returns the root of the space that has a path. It returns "" if there is none, or only that of all keys.
func TeamRoot(t *Table, path string) string {
	if s := t.SpaceOf(path); s != nil && !s.ForKeys {
		return s.Path
	}
	return ""
}

// CreatesInSpaceBelow reports whether a client may create nodes in a team's space whose root is at or below a path.
func CreatesInSpaceBelow(t *Table, who []sdk.Identity, path string) bool {
	if t.spaceBelow(path) == nil {
		return false
	}
	return slices.ContainsFunc(slices.AppendSeq(t.grantedPaths(who), maps.Keys(t.spaces.byPath)), func(at string) bool {
		if root := TeamRoot(t, at); root == "" || !sdk.Below(root, path) {
			return false
		}
		most, _ := t.Rights(who, at)
		return most&sdk.PermCreate != 0
	})
}

// LimitsAllow reports whether the limits of a client's tokens leave it a permission at a path.
func LimitsAllow(t *Table, who []sdk.Identity, path string, perm sdk.Perm) bool {
	return !slices.ContainsFunc(t.credentialsOf(who), func(c credential) bool {
		return c.limit() != nil && grantedBy(c.limit().Grants, path)&perm == 0
	})
}
