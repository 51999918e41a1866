package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// ErrDamaged is in the error of Open when the log has lost entries that this node acknowledged. The node must not start
// again under its name with fewer. It is also in the error of every read that finds damage.
var ErrDamaged = errors.New("log is damaged")

// RecoveryAdvice tells the operator of a node with a damaged log what to do.
const RecoveryAdvice = "A node must not continue without entries that it acknowledged. In a cluster: remove it with 'grove member " +
	"remove', move its data folder away, and start it with --cluster.join. A single node: restore a backup with 'grove snapshot " +
	"restore'. 'grove backup verify' and 'grove log dump' show what can still be read"

// checker reads the files of the log before raft-wal opens them. raft-wal looks at the last batch only, and takes the
// first frame that makes no sense for the end of the log. After a write that a crash cut off, that is right: only the
// last batch can be incomplete. But a damaged sector would silently remove all entries behind it, which this node has
// acknowledged. So the checker reads every batch, and compares the end with its note (endnote.go).
type checker struct {
	vfs         types.VFS
	meta        types.MetaStore
	dir         string
	segmentSize uint32 // of the next file

	// load sets these
	state     types.PersistentState
	filled    uint64 // the newest log file that has entries, see noteFilled
	end       logEnd
	endDamage error

	buf bytes.Buffer // the file that was read last
}

// logFile is what the checker has found in one file.
type logFile struct {
	info    types.SegmentInfo
	data    []byte    // valid until the checker reads the next file
	missing bool      // the file does not exist
	last    fileBatch // the last valid batch before anything invalid
	count   int       // of the entries up to its end
	upTo    uint64    // the last entry that is known to have been durable; later ones belong to an unfinished write
	damage  error     // nil: the file has all that was durable
	cut     bool      // the damage may have taken entries at the end without a trace
}

// load reads the list of log files, and what is known about their end.
func (c *checker) load() (err error) {
	if c.state, err = c.meta.Load(c.dir); err != nil {
		return err
	}
	c.state.Segments = slices.Clone(c.state.Segments) // seal changes it
	if c.filled, err = readNumber(c.meta, keyFilled); err != nil {
		return err
	}
	if c.end, err = readEnd(c.dir); !errors.Is(err, ErrDamaged) {
		return err
	}
	marked, markErr := readNumber(c.meta, keyMarked)
	if marked != 0 { // a folder with that key has had the note
		c.endDamage = err
	}
	atStop, err := c.meta.GetStable(keyEndAtStop)
	c.end = decodeEnd(atStop)
	c.end.boot = 0 // the node may have run since
	return errors.Join(err, markErr)
}

// read reads and checks a file. Damage is no error.
func (c *checker) read(info types.SegmentInfo) (logFile, error) {
	err := c.fill(info)
	if err != nil && !isLost(err) {
		return logFile{}, fmt.Errorf("log: read %s: %w", c.path(info), err)
	}
	f := logFile{info: info, data: c.buf.Bytes(), missing: errors.Is(err, os.ErrNotExist)}
	f.last, f.count = readBatches(f.data)
	sealed, noted, next := !info.SealTime.IsZero(), c.end.file == fileNumber(&info), info.BaseIndex+uint64(f.count)
	hadEntries := sealed || noted || c.filled == fileNumber(&info)
	switch {
	case f.missing && !hadEntries: // listed, and the crash came before its name was durable
	case f.missing:
		f.damage, f.cut = damagef("%s is missing", c.path(info)), true
	case err != nil:
		f.damage, f.cut = damagef("%s cannot be read from byte %d on: %v", c.path(info), len(f.data), err), true
	case !sealed && f.tooShort() && (hadEntries || f.count > 0):
		f.damage, f.cut = damagef("%s has %d bytes and was made with %d", c.path(info), len(f.data), info.SizeLimit), true
	case hadEntries && f.count == 0, nextBatch(f.data, f.last.end) > 0,
		sealed && (next <= info.MaxIndex || f.last.index == 0), !sealed && noted && next <= c.end.index:
		f.damage = damagef("%s cannot be read from byte %d on, where entry %d begins", c.path(info), f.last.end, next)
		f.cut = f.count == 0 && nextBatch(f.data, 0) == 0
	}
	if noted && c.end.isExact() && next <= c.end.index+1 { // the note says what the file had
		f.cut = false
	}
	if f.upTo = next - 1; f.damage != nil {
		f.upTo = c.lastIndex(info)
		for e, inBatch := range intactEntries(f.data, info.BaseIndex) {
			if inBatch {
				f.upTo = max(f.upTo, e.Index)
			}
		}
	}
	return f, nil
}

// fill reads a file into buf.
func (c *checker) fill(info types.SegmentInfo) error {
	c.buf.Reset()
	f, err := c.vfs.OpenReader(c.dir, segment.FileName(info))
	if err != nil {
		return err
	}
	defer f.Close()
	// The last batch and the index of a full file exceed its size. A file that is too short needs less.
	room := int(info.SizeLimit+info.SizeLimit/16) + bytes.MinRead
	if c.buf.Cap() < room && hasSize(f, int64(info.SizeLimit)) {
		c.buf = *bytes.NewBuffer(make([]byte, 0, room)) // Grow would write to every page
	}
	_, err = c.buf.ReadFrom(io.NewSectionReader(f, 0, math.MaxInt64))
	return err
}

// hasSize reports whether a file has so many bytes or more.
func hasSize(f io.ReaderAt, size int64) bool {
	n, _ := f.ReadAt(make([]byte, 1), max(size-1, 0)) // the read of the whole file reports an error
	return n == 1
}

func (c *checker) path(info types.SegmentInfo) string {
	return filepath.Join(c.dir, segment.FileName(info))
}

// tooShort reports whether the file is smaller than it was made.
func (f logFile) tooShort() bool { return uint64(len(f.data)) < uint64(f.info.SizeLimit) }

// entries returns the intact entries of the file that raft has not deleted, in their stored form. They share the file's
// data.
func (f logFile) entries() iter.Seq[*raft.Log] {
	data := f.data
	if f.damage == nil {
		data = data[:f.last.end]
	}
	return func(yield func(*raft.Log) bool) {
		for e := range intactEntries(data, f.info.BaseIndex) {
			deleted := e.Index < f.info.MinIndex || e.Index > f.upTo || !f.info.SealTime.IsZero() && e.Index > f.info.MaxIndex
			if !deleted && !yield(e) {
				return
			}
		}
	}
}

// lastIndex returns the index up to which the file is known to have had entries that raft has not deleted; 0 for none.
func (c *checker) lastIndex(info types.SegmentInfo) uint64 {
	switch {
	case !info.SealTime.IsZero():
		return info.MaxIndex
	case c.end.file == fileNumber(&info):
		return c.end.index
	}
	return 0
}

// rebuild replaces the log by one that has the entries of a run, with the present key. It writes new files beside the old
// ones, and then changes the list of files in one step, so a crash leaves the old log or the new one. raft-wal deletes the
// files of the other when it opens the log.
func (c *checker) rebuild(kept run, entries iter.Seq2[*raft.Log, error], e *encryption, beforeChange func() error) error {
	if err := c.deleteUnlisted(); err != nil {
		return err
	}
	draft := &draftMeta{state: types.PersistentState{NextSegmentID: c.state.NextSegmentID + 1, Segments: []types.SegmentInfo{{
		ID: c.state.NextSegmentID, BaseIndex: max(kept.first, 1), MinIndex: max(kept.first, 1),
		SizeLimit: c.segmentSize, Codec: wal.CodecBinaryV1, CreateTime: time.Now(),
	}}}}
	log, err := wal.Open(c.dir, wal.WithMetaStore(draft), wal.WithSegmentFiler(segment.NewFiler(c.dir, unlistedFiles{c.vfs})),
		wal.WithSegmentSize(int(c.segmentSize)), wal.WithLogger(hclog.NewNullLogger()))
	if err != nil {
		return err
	}
	err = c.copyRun(kept, entries, e, log)
	// DeleteRange deletes nothing here. It waits until raft-wal has made the next file.
	if err = errors.Join(err, log.DeleteRange(kept.last.index+1, kept.last.index+1), log.Close()); err != nil {
		return errors.Join(err, c.deleteUnlisted()) // the disk may be full
	}
	if err := beforeChange(); err != nil {
		return err
	}
	if err := c.meta.CommitState(draft.state); err != nil {
		return err
	}
	return c.load()
}

// deleteUnlisted deletes the files that an earlier attempt has left.
func (c *checker) deleteUnlisted() error {
	names, err := c.vfs.ListDir(c.dir)
	for _, name := range names {
		listed := slices.ContainsFunc(c.state.Segments, func(info types.SegmentInfo) bool { return segment.FileName(info) == name })
		if !listed && filepath.Ext(name) == ".wal" {
			err = errors.Join(err, c.vfs.Delete(c.dir, name))
		}
	}
	return err
}

func (c *checker) copyRun(kept run, entries iter.Seq2[*raft.Log, error], e *encryption, to raft.LogStore) error {
	var pending []*raft.Log
	size, next := 0, kept.first
	for entry, err := range entries {
		if next > kept.last.index || kept.first == 0 {
			break
		}
		if err != nil {
			return err
		}
		pending, size, next = append(pending, detached(entry)), size+len(entry.Data)+entryOverhead, next+1
		if size < min(writeSize, int(c.segmentSize)) && next <= kept.last.index {
			continue
		}
		if pending, err = e.encrypt(pending); err != nil {
			return err
		}
		if err := to.StoreLogs(pending); err != nil {
			return err
		}
		pending, size = nil, 0
	}
	if kept.first > 0 && next <= kept.last.index {
		return damagef("entry %d of the log in %s could be read only once", next, c.dir)
	}
	return nil
}

// decrypted returns the intact entries from an index on, up to the first gap. An entry is valid until the next one.
func (c *checker) decrypted(from uint64, e *encryption) iter.Seq2[*raft.Log, error] {
	return func(yield func(*raft.Log, error) bool) {
		var last uint64
		for _, info := range c.state.Segments {
			if !info.SealTime.IsZero() && info.MaxIndex < from {
				continue
			}
			f, err := c.read(info)
			if err != nil {
				yield(nil, err)
				return
			}
			for entry := range f.entries() {
				if entry.Index < from {
					continue
				}
				if last > 0 && entry.Index != last+1 {
					return
				}
				if err = e.decrypt(entry); err != nil {
					err = refusal(entryDamage(c.path(info), entry.Index, err))
				}
				if last = entry.Index; !yield(entry, err) || err != nil {
					return
				}
			}
		}
	}
}

func entryDamage(file string, index uint64, cause error) error {
	return damagef("entry %d in %s is damaged: %v", index, file, cause)
}

// unlistedFiles hides the files of the old log from raft-wal, which would delete them.
type unlistedFiles struct{ types.VFS }

// ListDir implements types.VFS.
func (unlistedFiles) ListDir(string) ([]string, error) { return nil, nil }

// draftMeta keeps the list of the new files in memory. raft-wal's lock guards it.
type draftMeta struct{ state types.PersistentState }

// Load implements types.MetaStore.
func (d *draftMeta) Load(string) (types.PersistentState, error) { return d.state, nil }

// CommitState implements types.MetaStore.
func (d *draftMeta) CommitState(state types.PersistentState) error {
	d.state = state
	return nil
}

// GetStable implements types.MetaStore.
func (*draftMeta) GetStable([]byte) ([]byte, error) { return nil, nil }

// SetStable implements types.MetaStore.
func (*draftMeta) SetStable(key, _ []byte) error { return fmt.Errorf("a draft has no key %s", key) }

// Close implements io.Closer.
func (*draftMeta) Close() error { return nil }
