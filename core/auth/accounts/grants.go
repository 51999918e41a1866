package accounts

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Grants holds what the roles of a client granted at one moment. Later changes of the table do not affect it.
type Grants struct{ roles reach }

// GrantsOf returns what the roles of a client grant now. It ignores the limits of tokens, which never change.
func GrantsOf(t *Table, who []sdk.Identity) (g Grants) {
	for i, c := range t.credentialsOf(who) {
		if r, sum := t.reachOf(&c), g.roles; i == 0 {
			g.roles = *r
		} else {
			g.roles = reach{admin: sum.admin || r.admin, grants: slices.Concat(sum.grants, r.grants), keys: slices.Concat(sum.keys, r.keys)}
		}
	}
	return g
}

// Read reports whether the grants let the client read a node in a space.
func (g Grants) Read(path string) bool {
	for _, grant := range g.roles.grants {
		if grant.perms&sdk.PermRead != 0 && sdk.Below(path, grant.path) {
			return true
		}
	}
	return g.roles.admin || sdk.KeyPermsAt(g.roles.keys, path)&sdk.PermRead != 0
}

// LostReads returns the paths of the grants to read that are missing from later grants. For a range of keys it returns
// their root. Another grant may still cover such a path.
func (g Grants) LostReads(later Grants) (paths []string) {
	for _, grant := range dropped(g.roles.grants, later.roles.grants) {
		if grant.perms&sdk.PermRead != 0 {
			paths = append(paths, grant.path)
		}
	}
	for _, keys := range dropped(g.roles.keys, later.roles.keys) {
		if keys.Perms&sdk.PermRead != 0 {
			paths = append(paths, string(keys.Root))
		}
	}
	return slices.Compact(paths)
}

// dropped returns the elements of before that after lacks.
func dropped[T comparable](before, after []T) []T {
	if slices.Equal(before, after) {
		return nil
	}
	kept := make(map[T]bool, len(after))
	for _, element := range after {
		kept[element] = true
	}
	return slices.DeleteFunc(slices.Clone(before), func(element T) bool { return kept[element] })
}
