package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// ErrDamaged is in the error of Open when the log has lost entries that this node acknowledged. The node must not start
// again under its name with fewer.
var ErrDamaged = errors.New("log is damaged")

// RecoveryAdvice tells the operator of a node with a damaged log what to do.
const RecoveryAdvice = "A node must not continue without entries that it acknowledged. In a cluster: remove it with 'grove member " +
	"remove', move its data folder away, and start it with --cluster.join. A single node: restore a backup with 'grove snapshot " +
	"restore'. 'grove snapshot verify' and 'grove log dump' show what can still be read"

// checker reads all files of the log before raft-wal opens them. raft-wal looks at the last batch only, and takes the
// first frame that makes no sense for the end of the log. After a write that a crash cut off, that is right: only the
// last batch can be incomplete. But a damaged sector in the middle would silently remove all entries behind it, which
// this node has acknowledged. So the checker reads every batch and refuses a log with damage in the middle. Damage to the
// last batch itself looks like a crash, and is not noticed.
type checker struct {
	vfs         types.VFS
	meta        types.MetaStore
	dir         string
	segmentSize uint32       // of the next file
	filled      uint64       // the newest log file that has entries, see noteFilled. load sets it
	buf         bytes.Buffer // the file that was read last
}

// repair checks every file that the meta store lists, and repairs the end of the last one.
func (c *checker) repair() error {
	state, err := c.load()
	if err != nil {
		return err
	}
	for _, info := range state.Segments {
		if info.SealTime.IsZero() {
			return c.repairLast(state, info) // only the last file is not sealed
		}
		if _, _, err := c.read(info); err != nil {
			return err
		}
	}
	return nil
}

// load reads the list of log files, and which of them have entries, from the meta store. Bolt, which keeps it, panics or
// faults when its file is damaged or empty; here that is an ordinary error.
func (c *checker) load() (state types.PersistentState, err error) {
	name := filepath.Join(c.dir, metadb.FileName)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = metaStoreDamaged(name, fmt.Sprint(cause))
		}
	}()
	info, missing := os.Stat(name)
	if missing == nil && info.Size() == 0 {
		return state, metaStoreDamaged(name, "it is empty")
	}
	if state, err = c.meta.Load(c.dir); err == nil {
		c.filled, err = readNumber(c.meta, keyFilled)
	}
	switch {
	case err != nil && missing == nil && !errors.Is(err, os.ErrPermission):
		return state, metaStoreDamaged(name, err.Error())
	case err != nil:
		return state, fmt.Errorf("log in %s: %w", c.dir, err)
	}
	return state, nil
}

func metaStoreDamaged(name, cause string) error {
	return fmt.Errorf("%w: %s, the list of the log's files: %s. %s", ErrDamaged, name, cause, RecoveryAdvice)
}

// read reads a file into buf. It gives the last valid batch before anything invalid, and the number of entries up to its
// end. The error is ErrDamaged when the file has lost entries that this node acknowledged.
func (c *checker) read(info types.SegmentInfo) (last fileBatch, entries int, err error) {
	c.buf.Reset()
	sealed := !info.SealTime.IsZero()
	hadEntries := sealed || c.filled == fileNumber(&info)
	f, err := c.vfs.OpenReader(c.dir, segment.FileName(info))
	switch {
	case errors.Is(err, os.ErrNotExist) && hadEntries:
		return last, 0, fmt.Errorf("%w: %s is missing. %s", ErrDamaged, c.path(info), RecoveryAdvice)
	case err != nil:
		return last, 0, fmt.Errorf("log: %w", err)
	}
	defer f.Close()
	c.buf.Grow(int(info.SizeLimit+info.SizeLimit/16) + bytes.MinRead) // the last batch and the index of a full file exceed its size
	if _, err := c.buf.ReadFrom(io.NewSectionReader(f, 0, math.MaxInt64)); err != nil {
		return last, 0, fmt.Errorf("log: read %s: %w", c.path(info), err)
	}
	last, entries = readBatches(c.buf.Bytes())
	switch {
	case !sealed && c.tooShort(info) && (hadEntries || entries > 0):
		err = fmt.Errorf("%w: %s has %d bytes and was made with %d. %s", ErrDamaged, c.path(info), c.buf.Len(), info.SizeLimit, RecoveryAdvice)
	case hasBatchAfter(c.buf.Bytes(), last.end),
		hadEntries && entries == 0,
		sealed && info.BaseIndex+uint64(entries) <= info.MaxIndex:
		err = fmt.Errorf("%w: %s cannot be read from byte %d on, where entry %d begins. %s",
			ErrDamaged, c.path(info), last.end, info.BaseIndex+uint64(entries), RecoveryAdvice)
	}
	return last, entries, err
}

// tooShort reports whether the file in buf is smaller than it was made.
func (c *checker) tooShort(info types.SegmentInfo) bool {
	return uint64(c.buf.Len()) < uint64(info.SizeLimit)
}

func (c *checker) path(info types.SegmentInfo) string {
	return filepath.Join(c.dir, segment.FileName(info))
}
