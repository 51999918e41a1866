package spaces

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Readable returns the roots of the subtrees in which some rights allow to read nodes. One may lie below another.
func Readable(rights sdk.Rights) (roots []string) {
	for _, subtree := range rights.Subtrees {
		if subtree.Perms&sdk.PermRead != 0 {
			roots = append(roots, subtree.Path)
		}
	}
	for _, keys := range rights.Keys {
		roots = append(roots, string(keys.Root))
	}
	slices.Sort(roots)
	return slices.Compact(roots)
}

// Unreadable returns the roots of the subtrees in which some rights allow to read no node, such as other teams' spaces.
func Unreadable(rights sdk.Rights) (roots []string) {
	for _, subtree := range rights.Subtrees {
		if !ReadsBelow(rights, subtree.Path) {
			roots = append(roots, subtree.Path)
		}
	}
	return roots
}

// Top returns the root of the smallest subtree that has some paths, or "/" for none.
func Top(paths []string) string {
	if len(paths) == 0 {
		return "/"
	}
	top := paths[0]
	for _, path := range paths[1:] {
		for !sdk.Below(path, top) {
			top, _ = sdk.SplitPath(top)
		}
	}
	return top
}

// ReadsBelow reports whether some rights may allow to read a node at or below a path.
func ReadsBelow(rights sdk.Rights, path string) bool {
	opens := func(s sdk.SubtreePerm) bool { return s.Perms&sdk.PermRead != 0 && sdk.Below(s.Path, path) }
	overlaps := func(k sdk.KeyPerm) bool { return sdk.Below(path, string(k.Root)) || sdk.Below(string(k.Root), path) }
	return rights.At(path)&sdk.PermRead != 0 || slices.ContainsFunc(rights.Subtrees, opens) || slices.ContainsFunc(rights.Keys, overlaps)
}

// AccountOf returns the name of the account that some identities prove.
func AccountOf(who []sdk.Identity) string {
	if i := slices.IndexFunc(who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeSASL }); i >= 0 {
		return who[i].ID
	}
	return ""
}
