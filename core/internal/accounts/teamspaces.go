package accounts

import (
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/internal/feature"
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

// GrantedTo returns what the roles of a user grant at a path in a space. It reports false unless the user is an account, or
// a provider's user with a token.
func GrantedTo(t *Table, user, path string) (granted sdk.Perm, known bool) {
	if a := t.accounts[user]; a != nil {
		granted, _ = t.withCredential(a, user+"/").Rights(Proves(user+"/"), path)
		return granted, true
	}
	for id := range t.tokensOf[user] {
		most, _ := t.Rights(Proves(t.tokens[id].credential()), path)
		granted, known = granted|most, true
	}
	return granted, known
}

// LimitsAllow reports whether the limits of a client's tokens leave it a permission at a path.
func LimitsAllow(t *Table, who []sdk.Identity, path string, perm sdk.Perm) bool {
	return !slices.ContainsFunc(t.credentialsOf(who), func(c credential) bool {
		return c.limit() != nil && grantedBy(c.limit().Grants, path)&perm == 0
	})
}

// noteNewSpace records when the space at a path was added, and forgets the spaces that are gone.
func (e *edit) noteNewSpace(path string) {
	if !e.at.Level.Has(feature.SpaceBounds) {
		return
	}
	added := map[string]int64{path: e.at.Zxid}
	for other, zxid := range e.SpacesAdded {
		if other != path && e.spaces.byPath[other] != nil {
			added[other] = zxid
		}
	}
	e.SpacesAdded = added
}
