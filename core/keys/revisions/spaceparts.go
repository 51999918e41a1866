package revisions

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// maxParts limits the parts of a block, and so their memory. The smaller ones count for the root.
const maxParts = 8

// spacePart says how much of a block, before compression, is about the keys of a space that lies in the block's root.
type spacePart struct {
	path     string // of the space
	fraction float64
}

// countParts gives the written blocks their parts. It reads only the blocks of roots that contain spaces.
func (x *indexer) countParts(ctx context.Context) {
	x.mu.Lock()
	roots := maps.Clone(x.roots)
	x.mu.Unlock()
	for root, h := range roots {
		spaces := x.spacesIn(root)
		if len(spaces) == 0 {
			continue
		}
		for _, b := range slices.Backward(x.uncounted(h)) { // the newest may still be in memory
			p, _ := x.loadBlock(ctx, b) // a block that cannot be read counts for the root
			if ctx.Err() != nil {
				return
			}
			parts := partsOf(p, root, spaces)
			x.mu.Lock()
			b.parts = parts
			x.mu.Unlock()
		}
	}
}

// uncounted returns the written blocks that lack their parts.
func (x *indexer) uncounted(h *history) (found []*block) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, b := range h.blocks {
		if b.page == nil && b.parts == nil {
			found = append(found, b)
		}
	}
	return found
}

// spacesIn returns the sorted paths of the spaces below a root.
func (x *indexer) spacesIn(root sdk.KeyRoot) (paths []string) {
	x.cfg.Store.View(func(s *fsm.State) { paths = s.Accounts.PathsOfSpacesIn(s.Accounts.SpaceOf(string(root))) })
	paths = slices.DeleteFunc(paths, func(path string) bool { return !sdk.Below(path, string(root)) })
	slices.Sort(paths)
	return paths
}

// partsOf returns the largest parts that some sorted spaces have of a page. The result is not nil.
func partsOf(p page, root sdk.KeyRoot, spaces []string) []spacePart {
	const numberBytes = 16 // about those of an event
	bySpace, total := make(map[string]int), 0
	for e := range p.events(position{}) {
		size := numberBytes + len(e.after.Key) + len(e.after.Data) + len(e.before.Data)
		total += size
		for path := root.Path(e.after.Key); len(path) > len(root); path, _ = sdk.SplitPath(path) {
			i, found := slices.BinarySearch(spaces, path)
			if found {
				bySpace[spaces[i]] += size
				break
			}
		}
	}
	var parts []spacePart
	for path, size := range bySpace {
		parts = append(parts, spacePart{path, float64(size) / float64(total)})
	}
	slices.SortFunc(parts, func(a, b spacePart) int { return cmp.Compare(b.fraction, a.fraction) })
	return append([]spacePart{}, parts[:min(len(parts), maxParts)]...)
}
