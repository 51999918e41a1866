package revisions

import (
	"slices"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// adopt keeps the blocks that lead to a state, if that is new. The caller holds the state and mu.
func (k *Archive) adopt(s *fsm.State) {
	if k.window == s.Feed {
		return
	}
	byRoot := make(map[int64][]*block)
	for _, b := range k.found {
		byRoot[b.root] = append(byRoot[b.root], b)
	}
	for root, h := range k.roots {
		byRoot[h.id], h.blocks = h.blocks, nil
		k.drop(root)
	}
	for path, revision := range tree.CountedRoots(s.Tree) {
		stat, _ := s.Tree.Stat(path)
		id := idOf(path, stat.Czxid)
		for _, file := range k.torn {
			if file.root == id && file.after.revision < revision { // later files were not synced, and raft's log rebuilds them
				k.folder.NoteDamage(file.cause)
			}
		}
		if blocks := byRoot[id]; blocks != nil {
			delete(byRoot, id)
			k.begin(s, sdk.KeyRoot(path), stat.Czxid, revision, blocks)
		}
	}
	for _, blocks := range byRoot {
		k.discard(blocks)
	}
	clear(k.ignored)
	k.window, k.found, k.torn = s.Feed, nil, nil
}

// begin starts the history of a root with those of some blocks that lead to the state, and with what the change log has
// after them. The caller holds the state and mu.
func (k *Archive) begin(s *fsm.State, root sdk.KeyRoot, czxid, revision int64, blocks []*block) *history {
	h := &history{id: idOf(string(root), czxid), czxid: czxid, blocks: blocks, index: new(index), revision: revision, base: 1}
	k.roots[root], h.space = h, spaceOf(s, root)
	delete(k.ignored, root)
	end, reached := position{revision, 0}, int64(0)
	for _, b := range blocks {
		if end.before(b.last) {
			b.last, b.lastZxid = end, min(b.lastZxid, s.Zxid)
		}
		b.open, b.gone = false, !b.after.before(end) || !hasZxid(s, b.firstZxid) || !hasZxid(s, b.lastZxid)
		if !b.gone {
			reached = max(reached, b.last.revision)
		}
	}
	k.discard(h.arrange())
	if reached < revision {
		k.copyChangeLog(h, root, s.Feed, reached)
	}
	k.arrange(h)
	return h
}

// hasZxid reports whether a transaction has led to a state. No two histories of a cluster use the same zxid.
func hasZxid(s *fsm.State, zxid int64) bool {
	_, replaced := s.Feed.Replaced(zxid)
	return zxid <= s.Zxid && !replaced
}

// copyChangeLog adds the revisions after one that a window has with all their previous values. The caller holds mu.
func (k *Archive) copyChangeLog(h *history, root sdk.KeyRoot, w *feed.Window, after int64) {
	newest := h.revision
	batch := make([]sdk.Transaction, 256)
	for zxid := max(w.Floor(), h.czxid); ; {
		count := w.Continue(zxid, batch)
		if count == 0 {
			break
		}
		for i := range batch[:count] {
			revision, events := root.Events(&batch[i])
			if zxid = batch[i].Zxid; revision > after && revision <= newest && !slices.ContainsFunc(events, lacksPrevious) {
				h.add(revision, zxid, events, k.blockSize)
			}
		}
	}
	h.revision = newest
	k.folder.Wake()
}

func lacksPrevious(e sdk.KeyEvent) bool { return e.Previous != nil && e.Previous.Data == nil }

// Distrust drops all revisions, because the state from which they came is wrong. The member then fetches them again.
func (k *Archive) Distrust() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, h := range k.roots {
		for _, b := range h.blocks {
			b.gone = true
		}
		k.dropIndex(h)
		k.arrange(h)
	}
}
