package feed

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Filter is what a follower wants to see. The zero value lets everything through.
type Filter struct {
	subtrees subtrees   // from the patterns /PATH/** without another star
	paths    []sdk.Glob // the other patterns
	kinds    []sdk.ChangeKind
}

// subtrees is a set of subtrees. The cost of a lookup does not grow with their number.
type subtrees struct {
	roots   map[string]bool // the key of "/" is ""
	longest int             // of the roots
}

func (s *subtrees) add(root string) {
	if s.roots == nil {
		s.roots = map[string]bool{}
	}
	s.roots[root], s.longest = true, max(s.longest, len(root))
}

func (s *subtrees) contain(path string) bool {
	for end := range min(len(path), s.longest) + 1 {
		if (end == len(path) || path[end] == '/') && s.roots[path[:end]] {
			return true
		}
	}
	return false
}

// NewFilter reads the patterns of want. The error names the one that cannot be read.
func NewFilter(want sdk.Following) (Filter, error) {
	f := Filter{kinds: want.Kinds}
	for _, pattern := range want.Paths {
		glob, err := sdk.ParseGlob(pattern)
		if err != nil {
			return Filter{}, err
		}
		if root, deep := strings.CutSuffix(pattern, "/**"); deep && !strings.Contains(root, "*") {
			f.subtrees.add(root)
		} else {
			f.paths = append(f.paths, glob)
		}
	}
	return f, nil
}

// Open reports whether the filter lets everything through.
func (f *Filter) Open() bool { return f.passesAllPaths() && len(f.kinds) == 0 }

func (f *Filter) passesAllPaths() bool { return len(f.paths) == 0 && f.subtrees.roots == nil }

// Fits reports whether the filter lets a change through.
func (f *Filter) Fits(c *sdk.Change) bool {
	if len(f.kinds) > 0 && !slices.Contains(f.kinds, c.Kind) {
		return false
	}
	return f.passesAllPaths() || f.subtrees.contain(c.Path) || slices.ContainsFunc(f.paths, func(g sdk.Glob) bool { return g.Match(c.Path) })
}

// FitsAny reports whether the filter lets one of some changes through.
func (f *Filter) FitsAny(changes []sdk.Change) bool {
	for i := range changes {
		if f.Fits(&changes[i]) {
			return true
		}
	}
	return false
}

// Pick gives t with the changes that fit, in their order; t itself, which may be shared, is left alone.
func (f *Filter) Pick(t sdk.Transaction) sdk.Transaction {
	if f.Open() {
		return t
	}
	first := slices.IndexFunc(t.Changes, func(c sdk.Change) bool { return !f.Fits(&c) })
	if first < 0 {
		return t
	}
	picked := slices.Clone(t.Changes[:first])
	for i := first + 1; i < len(t.Changes); i++ {
		if f.Fits(&t.Changes[i]) {
			picked = append(picked, t.Changes[i])
		}
	}
	t.Changes = picked
	return t
}
