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

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// ErrDamaged is in the error of Open when the log has lost entries that this node acknowledged. The node must not start
// again under its name with fewer. It is also in the error of every read that finds damage.
var ErrDamaged = errors.New("log is damaged")

// RecoveryAdvice tells the operator of a node with a damaged log what to do.
const RecoveryAdvice = "A node must not continue without entries that it acknowledged. In a cluster: remove it with 'grove member " +
	"remove', move its data folder away, and start it with --cluster.join. A single node: restore a backup with 'grove snapshot " +
	"restore'. 'grove snapshot verify' and 'grove log dump' show what can still be read"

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
	if marked != 0 { // only a release that writes the note writes that key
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
