package resume

import (
	"slices"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// ReadChanged holds the read lock, so it gives up beyond these limits.
const (
	maxSearched      = 1 << 16 // changes in the feed
	maxChangedBytes  = 4 << 20 // of the nodes that it finds
	changedNodeBytes = 256     // what a node counts besides its path and data
)

// ReadChanged reads the nodes at and below root that have changed after a zxid, in the form that package watchext describes.
// It names only nodes whose events a replay would have. It reports false if they are too many, or the feed does not reach
// back so far. The caller holds the state.
func ReadChanged(state *fsm.State, who []sdk.Identity, root string, after int64) (sdk.Result, bool) {
	paths, ok := changedPaths(state, who, root, after)
	if !ok {
		return sdk.Result{}, false
	}
	reads := make([]sdk.Op, len(paths))
	for i, path := range paths {
		reads[i] = sdk.Op{Kind: sdk.OpGetData, Path: path}
	}
	result, code := state.Tree.Read(who, &sdk.Op{Kind: sdk.OpMultiRead, Ops: reads})
	result.Multi = slices.Insert(result.Multi, 0, sdk.OpResult{Kind: sdk.OpGetChildren, Children: paths})
	return result, code == sdk.OK
}

func changedPaths(state *fsm.State, who []sdk.Identity, root string, after int64) (paths []string, ok bool) {
	batch, seen := make([]sdk.Transaction, transactionBatch), map[string]bool{}
	searched, bytes := 0, 0
	for {
		count, err := state.Feed.After(after, batch)
		if count == 0 {
			return paths, err == nil
		}
		for _, t := range batch[:count] {
			after, searched = t.Zxid, searched+len(t.Changes)
			if searched > maxSearched {
				return nil, false
			}
			for i := range t.Changes {
				path := t.Changes[i].Path
				if !sdk.Below(path, root) || seen[path] || wasHidden(state, who, path, t.Zxid) {
					continue
				}
				seen[path] = true
				bytes += changedNodeBytes + len(path)
				if mayRead(state, who, path) {
					stat, _ := state.Tree.Stat(path)
					paths, bytes = append(paths, path), bytes+int(stat.DataLength)
				}
				if bytes > maxChangedBytes {
					return nil, false
				}
			}
		}
	}
}
