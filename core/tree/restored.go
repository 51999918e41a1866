package tree

import "github.com/grove-coordination/grove/sdk"

// RaiseRevision sets the counter of a counted subtree to a higher revision.
func RaiseRevision(t *Tree, root string, revision int64) {
	at := t.nodes.find(root)
	t.layers.touch(t, at)
	t.counters.set(at, sdk.Revisions{Modified: revision})
}

// LimitsAbove returns the paths of the nodes whose hard limits can refuse a new child of a node.
func LimitsAbove(t *Tree, path string) (found []string) {
	for ; path != "/"; path, _ = sdk.SplitPath(path) {
		limits := quotaPath + path + "/" + limitsName
		data, _, _, _ := t.Get(limits)
		if q, _ := parseQuota(data); max(q.hard.nodes, q.hard.bytes, q.total) >= 0 {
			found = append(found, limits)
		}
	}
	return found
}
