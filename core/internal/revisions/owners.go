package revisions

import (
	"cmp"
	"slices"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/usage"
)

// spaceOf returns the name of the space that has a root, or "".
func spaceOf(s *fsm.State, root sdk.KeyRoot) string {
	if space := s.Accounts.SpaceOf(string(root)); space != nil {
		return space.Name
	}
	return ""
}

// Uses returns the bytes of the earlier revisions of each space that has a root, in memory and on disk.
func (k *Archive) Uses() (uses []usage.Use) {
	k.mu.Lock()
	defer k.mu.Unlock()
	bySpace := make(map[string]int64)
	for _, h := range k.roots {
		if h.space != "" {
			bySpace[h.space] += h.bytes
		}
	}
	for space, bytes := range bySpace {
		uses = append(uses, usage.Use{Resource: usage.RevisionBytes, Space: space, Amount: bytes, Limit: k.cfg.Bytes})
	}
	return uses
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
