package fanout

import (
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

const (
	maxPatterns    = 512  // with more roots, a filter passes all changes
	maxPatternRoot = 1000 // bytes; see sdk.ParseGlob
)

// subtrees is a set of subtrees, by their roots. A set is read-only once it is in use.
type subtrees map[string]bool

func subtreesOf(roots []string) subtrees {
	s := make(subtrees, len(roots))
	for _, root := range roots {
		s[root] = true
	}
	return s
}

// contain reports whether a path lies in one of the subtrees.
func (s subtrees) contain(path string) bool {
	for ; path != ""; path, _ = sdk.SplitPath(path) {
		if s[path] {
			return true
		}
	}
	return false
}

// cover reports whether s contains all nodes of other.
func (s subtrees) cover(other subtrees) bool {
	for root := range other {
		if !s.contain(root) {
			return false
		}
	}
	return true
}

// intersect returns the subtrees that lie in both sets.
func (s subtrees) intersect(other subtrees) subtrees {
	both := maps.Clone(s)
	maps.Copy(both, other)
	maps.DeleteFunc(both, func(root string, _ bool) bool { return !s.contain(root) || !other.contain(root) })
	return both
}

// changedBy reports whether one of some transactions changes a node in the subtrees.
func (s subtrees) changedBy(txns []sdk.Transaction) bool {
	return slices.ContainsFunc(txns, func(txn sdk.Transaction) bool {
		return slices.ContainsFunc(txn.Changes, func(c sdk.Change) bool { return s.contain(c.Path) })
	})
}

// Patterns returns a filter for sdk.Following that passes at least the changes below some roots.
func Patterns(roots []string) (patterns []string) {
	if len(roots) > maxPatterns {
		return nil
	}
	for _, root := range roots {
		for strings.Contains(root, "*") || len(root) > maxPatternRoot {
			root, _ = sdk.SplitPath(root)
		}
		patterns = append(patterns, sdk.JoinPath(root, "**"))
	}
	return patterns
}

// RootsOf returns the subtrees whose changes can have a subject that matches one of some filters.
func RootsOf(format message.Format, filters ...string) (roots []string) {
	long, skipped := message.LongFilter(format.Prefix), format.SkippedSubject() // these subjects have no path
	for _, filter := range filters {
		if server.SubjectsCollide(filter, long) || server.SubjectsCollide(filter, skipped) {
			return []string{"/"}
		}
		_, root, ok := message.ParseFilter(format.Prefix, filter)
		if ok && root != "" {
			roots = append(roots, root)
		}
	}
	return roots
}
