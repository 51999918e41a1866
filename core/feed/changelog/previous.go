package changelog

import (
	"math"
	"slices"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// maxKeyPrevious is the size of the largest previous value that the files keep although the earlier revisions have it.
const maxKeyPrevious = 1 << 10

// dropArchived removes the large previous values that the earlier revisions have until a compaction: those of the keys below
// a root with a retention. It copies a list of changes before it alters the list, because the window shares it.
func dropArchived(t *tree.Tree, transactions []sdk.Transaction) {
	if !slices.ContainsFunc(transactions, func(t sdk.Transaction) bool { return slices.ContainsFunc(t.Changes, hasLargePrevious) }) {
		return
	}
	for path := range tree.CountedRoots(t) {
		isLargeKey := func(c sdk.Change) bool {
			if !hasLargePrevious(c) || c.Path == path || !sdk.Below(c.Path, path) {
				return false
			}
			_, isKey := sdk.KeyRoot(path).Key(c.Path)
			return isKey
		}
		since := int64(0) // not read yet
		for i := range transactions {
			next := &transactions[i]
			if !slices.ContainsFunc(next.Changes, isLargeKey) {
				continue
			}
			if since == 0 {
				since = retainedSince(t, path)
			}
			if next.Zxid <= since {
				continue
			}
			next.Changes = slices.Clone(next.Changes)
			for j, c := range next.Changes {
				if isLargeKey(c) {
					next.Changes[j].Previous = nil
				}
			}
		}
	}
}

func hasLargePrevious(c sdk.Change) bool {
	return c.Counted != nil && c.Previous != nil && len(c.Previous.Data) > maxKeyPrevious
}

// retainedSince returns a zxid after which a root has had a retention all the time, or the highest zxid if it has none.
func retainedSince(t *tree.Tree, root string) int64 {
	data, _, stat, _ := t.Get(root)
	if _, retained := sdk.ParseKeyRetention(data, &stat); !retained {
		return math.MaxInt64
	}
	return stat.Mzxid
}
