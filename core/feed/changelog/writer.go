package changelog

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// parts is the number of files over which the log spreads its size, its share of the disk and its age.
	parts = 16
	// maxFile is the size at which a file is full at the latest.
	maxFile = 64 << 20
	// takeAtOnce is the number of transactions that the writer copies while it holds the state.
	takeAtOnce = 256
)

// writer appends blocks and deletes files. Only the goroutine of Run uses it.
type writer struct {
	*Log
	encoder encoder
	taken   [takeAtOnce]sdk.Transaction
	acls    [][]sdk.ACL // of the private changes in taken

	compressed, stored []byte    // buffers
	room               int64     // the bytes that the files may take on disk
	flushed            time.Time // when the writer last ended a block because of Config.Age
	shortened          bool      // it has logged that the disk limits the files
}

// Run writes and checks the files until ctx ends.
func (l *Log) Run(ctx context.Context) {
	if !l.On() {
		return
	}
	defer close(l.stopped)
	w := &writer{Log: l, flushed: time.Now()}
	l.folder.Run(ctx, blockfiles.Owner{Tick: w.flushByAge, Write: w.round, Blocks: l.toScrub})
}

// round does all work that is due, and reports whether it has succeeded.
func (w *writer) round(ctx context.Context) bool {
	err := w.work(ctx)
	w.folder.EndStep(err)
	if err == nil {
		w.folder.NoteSuccess()
	}
	return err == nil
}

// flushByAge ends a block from time to time, because only written changes can be deleted for their age.
func (w *writer) flushByAge(time.Time) {
	if w.cfg.Age > 0 && time.Since(w.flushed) >= w.cfg.Age/parts {
		w.flushed = time.Now()
		w.cfg.Store.View(func(s *fsm.State) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if w.reached == nil && w.window == s.Feed {
				w.endBlockAt(s.Feed.Last())
			}
		})
	}
}

// work writes all blocks that are due, and keeps the files within their limits.
func (w *writer) work(ctx context.Context) error {
	for count := 0; ctx.Err() == nil; count++ {
		w.folder.BeginStep()
		if count%blocksAtOnce == 0 {
			w.trim()
		}
		if err := w.tidy(); err != nil {
			return err
		}
		era, due := w.collect()
		if !due {
			if count > 0 {
				w.trim()
				w.release()
			}
			return w.tidy()
		}
		if err := w.write(era); err != nil {
			return err
		}
	}
	return nil
}

// release frees what the window has retained for the files, even if no write follows.
func (w *writer) release() {
	retains := false
	w.cfg.Store.View(func(s *fsm.State) { retains = s.Feed.RetainedFloor() < s.Feed.Floor() })
	if retains {
		w.cfg.Store.Update(func(m *fsm.Machine) { w.cfg.Retain(m.Feed) })
	}
}

// collect encodes the next block if one is due, and returns the era to which it belongs.
func (w *writer) collect() (era int, due bool) {
	defer func() { w.taken, w.acls = [takeAtOnce]sdk.Transaction{}, nil }() // they must not keep data alive
	w.cfg.Store.View(func(s *fsm.State) {
		w.mu.Lock()
		defer w.mu.Unlock()
		due, era = w.begin(s), w.era
	})
	for e := &w.encoder; due; {
		count, boundary := 0, int64(0)
		w.cfg.Store.View(func(s *fsm.State) {
			w.mu.Lock()
			due = era == w.era && w.window == s.Feed
			if len(w.boundaries) > 0 {
				boundary = w.boundaries[0]
			}
			w.mu.Unlock()
			if due && (e.head.transactions == 0 || e.last.Zxid != boundary) {
				count = w.take(s)
			}
		})
		if count == 0 {
			return era, due && e.head.transactions > 0
		}
		for i, acls := 0, w.acls; i < count; i++ {
			acls = e.add(&w.taken[i], acls)
			full := max(e.head.size, int64(len(e.content))) >= w.blockSize
			if full || feed.IsOmitted(e.last) || e.last.Zxid == boundary || w.spansLong(e.began, e.last.Time) {
				return era, true
			}
		}
	}
	return era, false
}

// begin prepares the next block, and reports whether it is due. The caller holds the state and mu.
func (w *writer) begin(s *fsm.State) bool {
	if w.window != s.Feed {
		return false
	}
	if floor := s.Feed.RetainedFloor(); w.written.zxid < floor {
		w.restart(floor)
		return false // the old files go first
	}
	w.encoder.reset(w.written)
	return w.reached != nil || s.Feed.BytesAfter(w.written.zxid) >= w.blockSize
}

// take copies the next transactions of the block and their ACLs, and returns their number. The caller holds the state.
func (w *writer) take(s *fsm.State) int {
	after := max(w.encoder.head.after.zxid, w.encoder.last.Zxid)
	count := s.Feed.Continue(after, w.taken[:])
	if !w.cfg.Details {
		dropArchived(s.Tree, w.taken[:count])
	}
	w.acls = w.acls[:0]
	for _, t := range w.taken[:count] {
		for i := range t.Changes {
			if t.Changes[i].Private {
				w.acls = append(w.acls, s.ACLOf(t.Zxid, i))
			}
		}
	}
	return count
}

// spansLong reports whether the time between two transactions is more than one file should cover.
func (w *writer) spansLong(first, last int64) bool {
	return w.cfg.Age > 0 && max(last-first, first-last) > (w.cfg.Age/parts).Milliseconds()
}

// write appends the collected block. Without room on the disk it only moves on.
func (w *writer) write(era int) (err error) {
	b := &block{header: w.encoder.finish(), paths: w.encoder.paths.finish()}
	if w.room > 0 {
		err = w.store(b)
	}
	w.encoder.reset(b.last)
	if cap(w.compressed) > 8*maxBlock {
		w.compressed, w.stored = nil, nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err != nil || era != w.era:
		w.untidy = true
		return err
	case b.file == nil:
		w.noteShortened()
		w.restart(b.last.zxid)
	default:
		w.index.add(b)
		w.folder.NoteWritten(b.file.path)
	}
	w.advance(b.last)
	return nil
}

// store compresses and seals the collected content, and appends it to the files.
func (w *writer) store(b *block) (err error) {
	w.compressed, err = blockfiles.Compress(w.compressed, w.encoder.content)
	if err != nil {
		return err
	}
	w.stored, err = seal(w.stored, &b.header, w.compressed, w.folder.Cipher)
	if err != nil {
		return err
	}
	return w.appendToFile(b)
}

// appendToFile writes the stored form of a block to the last file, or to a new one, and sets the block's place.
func (w *writer) appendToFile(b *block) (err error) {
	if w.beforeIO != nil {
		w.beforeIO()
	}
	flags, head := os.O_WRONLY, []byte(nil)
	if last := w.lastWithRoom(b); last != nil {
		b.file, b.offset = last.file, last.end()
	} else {
		if err := os.MkdirAll(w.folder.Path, 0o700); err != nil {
			return err
		}
		b.file = newFile(w.folder.Path, b.after.zxid, blockfiles.KeyOf(w.folder.Cipher))
		head, err = b.file.head()
		if err != nil {
			return err
		}
		flags, b.offset = flags|os.O_CREATE|os.O_TRUNC, int64(len(head))
	}
	f, err := os.OpenFile(b.file.path, flags, 0o600)
	if err != nil {
		w.dropIfMissing(err)
		return err
	}
	if _, err = f.WriteAt(head, 0); err == nil {
		_, err = f.WriteAt(w.stored, b.offset)
	}
	return errors.Join(err, f.Close())
}

// lastWithRoom returns the last block if another block fits into its file.
func (w *writer) lastWithRoom(next *block) *block {
	blocks := w.blocks()
	if len(blocks) == 0 {
		return nil
	}
	first := len(blocks) - 1
	for first > 0 && blocks[first-1].file == blocks[first].file {
		first--
	}
	used := measure(blocks[first:])
	if used.weight >= min(w.cfg.Bytes/parts, maxFile) || used.stored >= w.room/parts || w.spansLong(blocks[first].time, next.time) {
		return nil
	}
	return blocks[len(blocks)-1]
}

// blocks returns the blocks as they are now.
func (l *Log) blocks() []*block {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.index.blocks
}
