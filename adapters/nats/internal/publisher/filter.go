package publisher

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Filter selects the changes and nodes to publish. The zero Filter selects all.
type Filter struct {
	globs []sdk.Glob       // empty for all paths
	kinds []sdk.ChangeKind // empty for all kinds

	noZooKeeper bool // leaves out the nodes below /zookeeper; Following cannot ask for that, so a feed needs Trim
}

// ParseFilter returns the filter for patterns of paths and names of kinds. An empty list selects all.
func ParseFilter(paths, kinds []string) (f Filter, err error) {
	for _, pattern := range paths {
		glob, err := sdk.ParseGlob(pattern)
		if err != nil {
			return Filter{}, fmt.Errorf("paths: %w", err)
		}
		f.globs = append(f.globs, glob)
	}
	for _, word := range kinds {
		kind := sdk.Created
		for kind <= sdk.ACLChanged && kind.String() != word {
			kind++
		}
		if kind > sdk.ACLChanged {
			return Filter{}, fmt.Errorf("kinds: %q is none of created, changed, deleted, acl", word)
		}
		f.kinds = append(f.kinds, kind)
	}
	return f, nil
}

// Following returns the request for the selected changes after the zxid from.
func (f *Filter) Following(from int64) sdk.Following {
	want := sdk.Following{From: from, Kinds: f.kinds}
	for _, glob := range f.globs {
		want.Paths = append(want.Paths, glob.String())
	}
	return want
}

// WithoutZooKeeper returns a filter that leaves out the nodes below /zookeeper, which every token may read.
func (f *Filter) WithoutZooKeeper() Filter {
	without := *f
	without.noZooKeeper = true
	return without
}

// excludes reports whether a path belongs to the server's own nodes that the filter leaves out.
func (f *Filter) excludes(path string) bool {
	return sdk.Below(path, sdk.GroveRoot) || f.noZooKeeper && sdk.Below(path, sdk.ZooKeeperRoot)
}

// Trim removes the changes that a feed has although the filter leaves them out. It does not alter the feed's own list.
func (f *Filter) Trim(txn *sdk.Transaction) {
	excluded := func(c sdk.Change) bool { return f.excludes(c.Path) }
	if f.noZooKeeper && slices.ContainsFunc(txn.Changes, excluded) {
		txn.Changes = slices.DeleteFunc(slices.Clone(txn.Changes), excluded)
	}
}

// Includes reports whether a node belongs in a snapshot.
func (f *Filter) Includes(path string) bool {
	if f.excludes(path) {
		return false
	}
	return len(f.globs) == 0 || slices.ContainsFunc(f.globs, func(g sdk.Glob) bool { return g.Match(path) })
}

// Passes reports whether changes of a kind are published.
func (f *Filter) Passes(kind sdk.ChangeKind) bool {
	return len(f.kinds) == 0 || slices.Contains(f.kinds, kind)
}

// With returns a filter that also passes the changes of a kind.
func (f *Filter) With(kind sdk.ChangeKind) Filter {
	if f.Passes(kind) {
		return *f
	}
	return Filter{globs: f.globs, kinds: append(slices.Clip(f.kinds), kind), noZooKeeper: f.noZooKeeper}
}

// Reaches reports whether the filter may select a node at or below a path.
func (f *Filter) Reaches(path string) bool {
	overlaps := func(g sdk.Glob) bool {
		root := literalPrefix(g.String())
		return sdk.Below(path, root) || sdk.Below(root, path)
	}
	return !f.excludes(path) && (len(f.globs) == 0 || slices.ContainsFunc(f.globs, overlaps))
}

// Root returns the root of the smallest subtree that contains all selected nodes.
func (f *Filter) Root() string {
	if len(f.globs) == 0 {
		return "/"
	}
	root := literalPrefix(f.globs[0].String())
	for _, glob := range f.globs[1:] {
		for !sdk.Below(literalPrefix(glob.String()), root) {
			root, _ = sdk.SplitPath(root)
		}
	}
	return root
}

// literalPrefix returns the part of a pattern before its first component with a star.
func literalPrefix(pattern string) string {
	star := strings.IndexByte(pattern, '*')
	if star < 0 {
		return pattern
	}
	path, _ := sdk.SplitPath(pattern[:star])
	return cmp.Or(path, "/")
}
