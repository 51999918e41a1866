package changelog

import (
	"hash/maphash"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

const (
	summaryDepth = 3   // the most names of a path that a summary looks at
	maxPrefixes  = 256 // in a summary
)

var prefixSeed = maphash.MakeSeed()

// pathSummary has hashes of the starts of a block's paths, so that the reader of a quiet subtree skips the block. For
// /shop/tea/price and a depth of 2, those are /shop and /shop/tea. It is only in memory.
type pathSummary struct {
	depth    int      // 0: the block has too many prefixes, or unknown paths
	prefixes []uint32 // sorted
}

// prefixOf returns the first names of a path, or the whole path if it has no more.
func prefixOf(path string, depth int) string {
	for end := 1; end < len(path); end++ {
		if path[end] != '/' {
			continue
		}
		depth--
		if depth == 0 {
			return path[:end]
		}
	}
	return path
}

func prefixHash(path string, depth int) uint32 {
	return uint32(maphash.String(prefixSeed, prefixOf(path, depth)))
}

// summarizer collects the paths of a block for its summary. The zero value has none.
type summarizer struct {
	cut      int             // the number of names by which the prefixes are shorter than summaryDepth
	prefixes map[string]bool // at most maxPrefixes
}

func (s *summarizer) depth() int { return summaryDepth - s.cut }

func (s *summarizer) add(t *sdk.Transaction) {
	if feed.IsOmitted(*t) { // any path below its root may have changed
		s.cut = summaryDepth
	}
	if s.prefixes == nil {
		s.prefixes = make(map[string]bool)
	}
	for i := 0; i < len(t.Changes) && s.depth() > 0; i++ {
		s.prefixes[prefixOf(t.Changes[i].Path, s.depth())] = true
		for len(s.prefixes) > maxPrefixes && s.depth() > 0 {
			s.cut++
			shorter := make(map[string]bool)
			for prefix := range s.prefixes {
				shorter[prefixOf(prefix, s.depth())] = true
			}
			s.prefixes = shorter
		}
	}
}

// finish returns the deepest summary that fits maxPrefixes.
func (s *summarizer) finish() *pathSummary {
	summary, hashes := new(pathSummary), map[uint32]bool{}
	for depth := 1; depth <= s.depth(); depth++ {
		for prefix := range s.prefixes {
			hashes[prefixHash(prefix, depth)] = true
		}
		if len(hashes) > maxPrefixes {
			break
		}
		summary = &pathSummary{depth, slices.Sorted(maps.Keys(hashes))}
	}
	return summary
}

// summarize returns the summary of a block that was written before the start of the server.
func summarize(page *Page) *pathSummary {
	var s summarizer
	for i := range page.transactions {
		s.add(&page.transactions[i])
	}
	return s.finish()
}

// excludes reports whether the block surely has no change in some subtrees. A nil summary excludes nothing.
func (s *pathSummary) excludes(roots []string) bool {
	return s != nil && s.depth > 0 && !slices.ContainsFunc(roots, func(root string) bool {
		_, found := slices.BinarySearch(s.prefixes, prefixHash(root, s.depth))
		return found || root == "/"
	})
}

// maxSkipChecks limits the lookups of one FindBelow, during which writes wait.
const maxSkipChecks = 4096

// FindBelow works like Find, for a reader of some subtrees. The caller holds the state.
func (l *Log) FindBelow(w *feed.Window, zxid int64, roots []string) Place {
	place := l.Find(w, zxid, nil)
	if !place.Found() {
		return place
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	blocks := l.index.blocks[l.index.search(zxid):]
	if len(blocks) == 0 || blocks[0] != place.block {
		return place
	}
	for _, b := range blocks[:min(len(blocks), 1+maxSkipChecks/len(roots))] {
		if !b.paths.excludes(roots) {
			break
		}
		place.block = b
		place.skip = true
	}
	return place
}
