package changelog

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/feed"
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

// prefixHash returns the hash of the first names of a path, or of the whole path if it has no more.
func prefixHash(path string, depth int) uint32 {
	end := 1
	for ; end < len(path); end++ {
		if path[end] != '/' {
			continue
		}
		depth--
		if depth == 0 {
			break
		}
	}
	return uint32(maphash.String(prefixSeed, path[:min(end, len(path))]))
}

// summarize returns the deepest summary of a page that fits maxPrefixes.
func summarize(page *Page) *pathSummary {
	summary, hashes := new(pathSummary), map[uint32]bool{}
	for depth := 1; depth <= summaryDepth; depth++ {
		for _, t := range page.transactions {
			if feed.IsOmitted(t) { // any path below its root may have changed
				return summary
			}
			for i := range t.Changes {
				hashes[prefixHash(t.Changes[i].Path, depth)] = true
				if len(hashes) > maxPrefixes {
					return summary
				}
			}
		}
		summary = &pathSummary{depth, slices.Sorted(maps.Keys(hashes))}
	}
	return summary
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

// FindBelow works like Find, for a reader of some subtrees who calls ReadBelow. The caller holds the state.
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

// ReadBelow works like Read, and lets later calls of FindBelow skip the block.
func (l *Log) ReadBelow(ctx context.Context, p Place) (*Page, error) {
	page, err := l.Read(ctx, p)
	l.mu.Lock()
	known := p.block.paths != nil
	l.mu.Unlock()
	if page == nil || known {
		return page, err
	}
	summary := summarize(page)
	l.mu.Lock()
	defer l.mu.Unlock()
	p.block.paths = summary
	return page, nil
}
