package tree

import "iter"

// CountedRoots yields the root of each counted subtree, and its revision.
func CountedRoots(t *Tree) iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		for _, root := range t.counters.roots {
			if !yield(root.path, t.counters.of(root.node).Modified) {
				return
			}
		}
	}
}
