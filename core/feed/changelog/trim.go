package changelog

import (
	"cmp"
	"errors"
	"os"
	"slices"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/state/fsm"
)

// trim drops the oldest files while the others reach far enough, while they are too old, or while the disk is short.
func (w *writer) trim() {
	blocks := w.blocks()
	stored := fileBytes(blocks)
	w.folder.SetStored(stored)
	w.room = w.folder.Room()
	var through *block
	for len(blocks) > 0 {
		first := firstFile(blocks)
		last := first[len(first)-1]
		rest := measure(blocks[len(first):]).weight
		if !w.isOld(last) {
			if rest < w.cfg.Bytes && stored <= w.room || !w.mayDrop(last, rest, stored) {
				break
			}
			if rest < w.cfg.Bytes {
				w.noteShortened()
			}
		}
		through, blocks, stored = last, blocks[len(first):], stored-fileBytes(first)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case through == nil:
	case w.window != nil:
		w.untidy = w.index.dropThrough(through) || w.untidy
	case w.room <= 0: // no state has been loaded yet, perhaps for lack of space
		w.index.blocks, w.torn, w.untidy = nil, nil, true
	}
}

// maxHeld is how far the files may exceed Config.Bytes while they wait for Config.Release.
const maxHeld = 1 << 30

// mayDrop reports whether the file that ends with a block may go. The later files have the weight rest, and all files take
// some stored bytes. Their room is only half of the free space, so they may exceed it by half for a moment.
func (w *writer) mayDrop(last *block, rest, stored int64) bool {
	return w.cfg.Release == nil || rest-w.cfg.Bytes >= maxHeld || stored-stored/3 > w.room || w.cfg.Release(last.last.zxid)
}

// fileBytes returns the bytes of some blocks and of the heads of their files.
func fileBytes(blocks []*block) int64 {
	sum := measure(blocks).stored
	for ; len(blocks) > 0; blocks = blocks[len(firstFile(blocks)):] {
		sum += blocks[0].file.headSize()
	}
	return sum
}

// isOld reports whether a block is older than Config.Age on the steady clock. None is before the state is loaded.
func (w *writer) isOld(b *block) (old bool) {
	if w.cfg.Age == 0 {
		return false
	}
	w.cfg.Store.View(func(s *fsm.State) {
		w.mu.Lock()
		defer w.mu.Unlock()
		now := cmp.Or(w.cfg.Store.SteadyNow(), w.cfg.Now().UnixMilli()) // feature level 1 has only the wall clock
		old = w.window == s.Feed && now-s.Calendar.Steady(b.last.zxid, b.time) > w.cfg.Age.Milliseconds()
	})
	return old
}

// tidy makes the files match the index: it deletes files, cuts the end of the last, and the start of the first.
func (w *writer) tidy() error {
	w.mu.Lock()
	blocks, untidy := w.index.blocks, w.untidy
	w.untidy = false
	w.mu.Unlock()
	if !untidy {
		return nil
	}
	err := removeOthers(w.folder.Path, blocks)
	if err == nil && len(blocks) > 0 {
		err = w.cutEnds(blocks)
	}
	if err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.untidy = true
	}
	return err
}

// cutEnds removes from the last file what follows the blocks, and from the first what precedes them.
func (w *writer) cutEnds(blocks []*block) error {
	last, first := blocks[len(blocks)-1], firstFile(blocks)
	if err := os.Truncate(last.file.path, last.end()); err != nil {
		w.dropIfMissing(err)
		return err
	}
	if first[0].offset == first[0].file.headSize() {
		return nil
	}
	copies, err := copyBlocks(first, w.folder.Cipher, w.folder.NoteDamage)
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := w.index.blocks; len(now) >= len(first) && now[0] == first[0] { // without a copy, the log begins after the file
		w.index.blocks = slices.Concat(copies, now[len(first):])
	}
	w.untidy = true
	w.folder.Wake()
	return err
}

// dropIfMissing drops all blocks if an error says that the last file was deleted.
func (w *writer) dropIfMissing(err error) {
	if blocks := w.blocks(); errors.Is(err, os.ErrNotExist) && len(blocks) > 0 {
		last := blocks[len(blocks)-1]
		w.dropDamaged(last, blockfiles.Damaged(last.file.path, 0, err))
	}
}
