package revisions

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"
	"weak"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
)

const (
	// warnEvery is the time between two lines of the log about dropped revisions.
	warnEvery = time.Hour
	// blocksPerTrim is the number of blocks after which flush calls trim. Until then, the change log takes those blocks for
	// another program's files, and deletes its own files to make room.
	blocksPerTrim = 4
)

// writer writes and deletes the files. It belongs to the goroutine that has taken it from Archive.writer.
type writer struct {
	*Archive
	buffers buffers
	room    int64 // the bytes that the disk has for the files
	warned  time.Time
}

// Run writes, indexes and checks the files until ctx ends.
func (k *Archive) Run(ctx context.Context) {
	var indexing sync.WaitGroup
	defer indexing.Wait()
	indexing.Go(func() { (&indexer{Archive: k, places: make(map[string]int)}).run(ctx) })
	write := func(ctx context.Context) bool { return k.flush(ctx, false) }
	k.folder.Run(ctx, blockfiles.Owner{Tick: k.expireCaches, Write: write, Blocks: k.toScrub})
}

// replays reports whether a log entry is older than the start. No client waits for it.
func (k *Archive) replays(entryTime int64) bool {
	return 0 < entryTime && entryTime < k.cfg.Started.UnixMilli() &&
		time.Since(time.UnixMilli(entryTime)) > time.Since(k.cfg.Started) // the clock may have been ahead at the start
}

// Relieve writes the full blocks if many wait while the server applies its log again, which can be faster than the disk. The
// caller must not hold the state.
func (k *Archive) Relieve(entryTime int64) {
	if !k.replays(entryTime) {
		return
	}
	k.mu.Lock()
	crowded := k.crowded
	k.crowded = false
	k.mu.Unlock()
	if crowded {
		k.flush(context.Background(), false)
	}
}

// Sync makes all revisions durable, for a snapshot. It waits only briefly for a writer that hangs.
func (k *Archive) Sync() {
	written := k.flush(context.Background(), true)
	if written {
		k.folder.Sync()
	}
}

// withWriter runs one step with the writer, unless that hangs. It notes a failure, and reports whether there was none.
func (k *Archive) withWriter(step func(*writer) error) bool {
	var w *writer
	select {
	case w = <-k.writer:
		defer func() { k.writer <- w }()
	case <-time.After(blockfiles.HangsAfter):
		return false
	}
	k.folder.BeginStep()
	err := step(w)
	k.folder.EndStep(err)
	return err == nil
}

// flush writes the full blocks, and with all the open ones too. It keeps the files within their limits, and reports whether
// it has succeeded.
func (k *Archive) flush(ctx context.Context, all bool) bool {
	if !k.withWriter((*writer).trim) {
		return false
	}
	due := k.blocks(func(b *block) bool { return b.page != nil && (!b.open || all && b.dirty) })
	for i, b := range due {
		if i > 0 && i%blocksPerTrim == 0 && !k.withWriter((*writer).trim) {
			return false
		}
		if ctx.Err() != nil || !k.withWriter(func(w *writer) error { return w.write(b) }) {
			return false
		}
	}
	if len(due) == 0 {
		return true
	}
	k.folder.NoteSuccess()
	return k.withWriter((*writer).trim)
}

// blocks returns the blocks that pass a test, which runs under mu.
func (k *Archive) blocks(test func(*block) bool) (found []*block) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, h := range k.roots {
		for _, b := range h.blocks {
			if test(b) {
				found = append(found, b)
			}
		}
	}
	return found
}

// write stores a block as it is now, and frees the memory of a full one.
func (w *writer) write(b *block) (err error) {
	w.mu.Lock()
	was, p := *b, page{}
	if b.page != nil {
		p = *b.page
	}
	w.mu.Unlock()
	if was.page == nil || w.room <= 0 {
		return nil
	}
	if err := w.emptyTrash(); err != nil { // it may have the name of the block
		return err
	}
	if was.dirty {
		if was.size, err = w.store(was.header, p.content); err != nil {
			return err
		}
	}
	if !was.open {
		was.filter = newFilter(&p)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	b.size, b.dirty = was.size, b.last != was.last
	switch {
	case b.gone:
		w.discard([]*block{b})
	case !was.open && !b.dirty:
		w.share(b, b.page)
		b.page, b.filter = nil, was.filter
	}
	return nil
}

// share lets the readers of a block use its page while that is in memory. The caller holds mu.
func (k *Archive) share(b *block, p *page) {
	b.shared = weak.Make(p)
	copy(k.recent[1:], k.recent[:])
	k.recent[0] = p
}

// store writes the file of a block, and returns its size.
func (w *writer) store(h header, content []byte) (int64, error) {
	stored, err := seal(h, content, w.folder.Cipher, &w.buffers)
	if cap(w.buffers.compressed) > 2*maxBlock {
		w.buffers = buffers{}
	}
	if err == nil {
		path := filepath.Join(w.folder.Path, h.name())
		err = writeFile(path, stored)
		w.folder.NoteWritten(path)
	}
	return int64(len(stored)), err
}

func (w *writer) emptyTrash() error {
	w.mu.Lock()
	names := w.trash
	w.trash = nil
	w.mu.Unlock()
	for i, name := range names {
		if err := os.Remove(filepath.Join(w.folder.Path, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.trash = append(w.trash, names[i:]...)
			return err
		}
	}
	return nil
}

// weight returns what a block counts toward the limits. Its least value bounds the number of files.
func (k *Archive) weight(b *block) int64 {
	if b.size == 0 {
		return 0
	}
	return max(b.size, int64(k.blockSize/16))
}

// trim drops the oldest full blocks while the files exceed the quota or their share of the disk. Without any room, it also
// drops those that wait for the disk. The indexes get the room that the blocks leave.
func (w *writer) trim() error {
	if err := w.emptyTrash(); err != nil {
		return err
	}
	full := w.blocks(func(b *block) bool { return !b.open })
	var weight, stored int64
	for _, b := range full { // only the writer changes a size
		weight, stored = weight+w.weight(b), stored+b.size
	}
	w.mu.Lock()
	indexed := w.indexBytes()
	if len(full) == 0 {
		w.limit = w.cfg.Bytes
	}
	w.mu.Unlock()
	w.folder.SetStored(stored + indexed)
	if len(full) == 0 {
		w.room = math.MaxInt64
		return nil
	}
	w.room = w.folder.Room()
	w.mu.Lock()
	w.limitIndexes(min(w.cfg.Bytes, w.room-stored))
	w.wakeIndexer()
	w.limit = min(w.cfg.Bytes, w.room)
	if weight > w.limit || w.limit <= 0 {
		w.dropOldest(full, weight-w.limit)
	}
	for _, h := range w.roots {
		h.measure()
	}
	w.mu.Unlock()
	return w.emptyTrash()
}

// dropOldest compacts the oldest blocks of the largest spaces, until they have freed some bytes. The caller holds mu.
func (w *writer) dropOldest(blocks []*block, bytes int64) {
	w.sortForDropping(blocks)
	bases := make(map[int64]int64)
	for _, b := range blocks {
		if bytes <= 0 && w.room > 0 {
			break
		}
		bytes -= w.weight(b)
		if !b.gone {
			bases[b.root] = max(bases[b.root], b.last.roundUp())
		}
	}
	for root, h := range w.roots {
		if bases[h.id] <= h.wanted().revision {
			continue
		}
		w.dropped += uint64(bases[h.id] - max(h.wanted().revision, h.blocks[0].after.revision))
		h.base = bases[h.id]
		w.arrange(h)
		if time.Since(w.warned) < warnEvery {
			continue
		}
		w.warned = time.Now()
		why := "earlier revisions of keys exceed etcd.max_history: the oldest count as compacted"
		if w.room < w.cfg.Bytes {
			why = "earlier revisions of keys must leave room on the disk: the oldest count as compacted"
		}
		w.cfg.Logger.Warn(why, "root", string(root), "floor", h.base, "bytes", max(min(w.cfg.Bytes, w.room), 0))
	}
}
