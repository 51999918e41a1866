package revisions

import (
	"cmp"
	"slices"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// spaceOf returns the name of the space that has a root, or "".
func spaceOf(s *fsm.State, root sdk.KeyRoot) string {
	if space := s.Accounts.SpaceOf(string(root)); space != nil {
		return space.Name
	}
	return ""
}

// Uses returns the bytes of the earlier revisions of each space, in memory and on disk. A space's limit is what the others
// leave, at which the oldest revisions go. It is at least half of all, so that a small space is never near it.
func (k *Archive) Uses() (uses []usage.Use) {
	byPath, limit := k.bytesByPath()
	bySpace, total := make(map[string]int64), int64(0)
	k.cfg.Store.View(func(s *fsm.State) {
		for path, bytes := range byPath {
			total += bytes
			if space := s.Accounts.SpaceOf(path); space != nil {
				bySpace[space.Name] += bytes
			}
		}
	})
	for space, bytes := range bySpace {
		uses = append(uses, usage.Use{Resource: usage.RevisionBytes, Space: space, Amount: bytes, Limit: max(limit-(total-bytes), limit/2)})
	}
	return uses
}

// bytesByPath divides the bytes of all blocks among the spaces in their roots, and leaves the rest to the roots. It also
// returns the limit of all together.
func (k *Archive) bytesByPath() (byPath map[string]int64, limit int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	byPath = make(map[string]int64)
	for root, h := range k.roots {
		var rest int64
		for _, b := range h.blocks {
			bytes := k.weight(b)
			if b.dirty {
				bytes = int64(len(b.page.content))
			}
			rest += bytes
			for _, part := range b.parts {
				own := int64(part.fraction * float64(bytes))
				byPath[part.path] += own
				rest -= own
			}
		}
		byPath[string(root)] += rest
	}
	return byPath, max(k.limit, 0)
}

// sortForDropping puts blocks in the order in which they go: always the oldest of the space that then has the most. The
// roots outside spaces count as one space. The caller holds mu.
func (w *writer) sortForDropping(blocks []*block) {
	spaces := make(map[int64]string)
	for _, h := range w.roots {
		spaces[h.id] = h.space
	}
	slices.SortStableFunc(blocks, func(a, b *block) int { return cmp.Compare(a.lastZxid, b.lastZxid) })
	bySpace, withNewer := make(map[string]int64), make(map[*block]int64, len(blocks))
	for _, b := range slices.Backward(blocks) {
		bySpace[spaces[b.root]] += w.weight(b)
		withNewer[b] = bySpace[spaces[b.root]]
	}
	slices.SortStableFunc(blocks, func(a, b *block) int { return cmp.Compare(withNewer[b], withNewer[a]) })
}
