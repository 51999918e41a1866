// Package readrights tells whether a change of roles or spaces has hidden or revealed nodes that a client watches.
// It serves clients that share a feed, and hosts that do not support sdk.Following.RightsAfter.
package readrights

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// differ reports whether two rights allow reading different nodes in some subtrees.
func differ(a, b sdk.Rights, roots []string) bool {
	differAt := func(path string) bool { return (a.At(path)^b.At(path))&sdk.PermRead != 0 }
	return slices.ContainsFunc(roots, func(root string) bool {
		differBelow := func(s sdk.SubtreePerm) bool { return sdk.Below(s.Path, root) && differAt(s.Path) }
		return a.Admin != b.Admin || differAt(root) || !slices.Equal(keysAround(a, root), keysAround(b, root)) ||
			slices.ContainsFunc(a.Subtrees, differBelow) || slices.ContainsFunc(b.Subtrees, differBelow)
	})
}

// keysAround returns the readable ranges of keys that may have nodes in a subtree.
func keysAround(rights sdk.Rights, root string) (ranges []sdk.KeyPerm) {
	for _, k := range rights.Keys {
		k.Perms &= sdk.PermRead
		if k.Perms != 0 && (sdk.Below(string(k.Root), root) || sdk.Below(root, string(k.Root))) {
			ranges = append(ranges, k)
		}
	}
	return ranges
}
