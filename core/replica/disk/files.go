package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/coretest/planted"
	"github.com/grove-coordination/grove/core/coretest/probe"
	"github.com/grove-coordination/grove/sdk/shared/durable"
)

var (
	_ types.VFS          = (*files)(nil)
	_ types.WritableFile = (*file)(nil)
	_ types.MetaStore    = (*metaStore)(nil)
)

// FileSystem is a file system as raft-wal uses it.
type FileSystem = types.VFS

// files is the file system below the log. It notes every failed write, also those that raft-wal only logs, such as a
// failure to make the next file.
type files struct {
	types.VFS
	failure *failure
	onSync  func(time.Duration)
}

// Create implements types.VFS.
func (f *files) Create(dir, name string, size uint64) (made types.WritableFile, err error) {
	err = f.failure.do("make "+filepath.Join(dir, name), func() error {
		made, err = create(f.VFS, dir, name, size)
		return err
	})
	return f.wrap(made, dir, name), err
}

// OpenWriter implements types.VFS.
func (f *files) OpenWriter(dir, name string) (types.WritableFile, error) {
	opened, err := f.VFS.OpenWriter(dir, name)
	return f.wrap(opened, dir, name), err
}

func (f *files) wrap(to types.WritableFile, dir, name string) types.WritableFile {
	if to == nil {
		return nil
	}
	name = filepath.Join(dir, name)
	wrapped := &file{WritableFile: to, name: name, failure: f.failure, onSync: f.onSync, direct: newDirectWriter(to, name)}
	if simulated, ok := to.(probe.DirectFile); ok {
		wrapped.direct = simulatedDirectWriter(to, simulated)
	}
	return wrapped
}

// file is one file of the log. raft-wal calls Sync after every WriteAt.
type file struct {
	types.WritableFile
	name      string
	failure   *failure
	onSync    func(time.Duration)
	dirSynced bool // the first Sync also syncs the folder, so that the file's name is durable
	direct    directWriter
	durable   bool // the last write was direct, and needs no sync
}

// WriteAt implements types.WritableFile.
func (f *file) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.failure.do("write "+f.name, func() error {
		began := time.Now()
		if f.durable, err = f.direct.tryAppend(p, off); f.durable {
			n = len(p)
			f.onSync(time.Since(began))
		} else if err == nil {
			n, err = f.WritableFile.WriteAt(p, off)
		}
		return err
	})
	return n, err
}

// Sync implements types.WritableFile. raft-wal holds its lock.
func (f *file) Sync() error {
	if f.durable || planted.Is("log-without-sync") {
		return f.failure.err()
	}
	defer func(began time.Time) { f.onSync(time.Since(began)) }(time.Now())
	return f.failure.do("sync "+f.name, func() error {
		if f.dirSynced {
			return syncData(f.WritableFile)
		}
		err := syncNew(f.WritableFile, f.name)
		f.dirSynced = err == nil
		return err
	})
}

// Close implements types.WritableFile.
func (f *file) Close() error { return errors.Join(f.direct.stop(), f.WritableFile.Close()) }

// metaStore is the file in which raft-wal keeps the list of the log's files, and raft its term and vote.
type metaStore struct {
	types.MetaStore
	failure *failure
	list    atomic.Pointer[[]types.SegmentInfo] // see files
}

// Load implements types.MetaStore.
func (m *metaStore) Load(dir string) (types.PersistentState, error) {
	state, err := m.MetaStore.Load(dir)
	m.list.Store(&state.Segments)
	return state, err
}

// CommitState implements types.MetaStore.
func (m *metaStore) CommitState(state types.PersistentState) error {
	m.list.Store(&state.Segments)
	return m.failure.do("write the list of log files", func() error { return m.MetaStore.CommitState(state) })
}

// files returns the files of the log. raft-wal writes to the last one, or is about to.
func (m *metaStore) files() []types.SegmentInfo { return *m.list.Load() }

// SetStable implements types.MetaStore.
func (m *metaStore) SetStable(key, value []byte) error {
	return m.failure.do("write "+string(key), func() error { return m.MetaStore.SetStable(key, value) })
}

// WriteFile writes a small file so that a power cut leaves all of it or nothing.
func WriteFile(name, content string) error {
	temp, err := durable.Stage(name, []byte(content), 0o600)
	if err != nil {
		return err
	}
	return Rename(temp, name)
}

// Rename gives a finished file its name, and makes the name durable. When that fails, the file is deleted.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return errors.Join(err, os.Remove(from))
	}
	return SyncDir(filepath.Dir(to))
}

// ErrCannotSync is in the error of SyncDir when the file system has no such operation, as on some SMB and FUSE mounts.
var ErrCannotSync = errors.New("this file system cannot sync a folder, so it is not safe for a data folder")

// SyncDir makes the names of the files in a folder durable.
func SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	if err = f.Sync(); errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = fmt.Errorf("%w: %w", err, ErrCannotSync)
	}
	return errors.Join(err, f.Close())
}

// DropCached makes the next reads of a file come from the disk, where the kernel allows that.
func DropCached(path string) {
	if f, err := os.Open(path); err == nil {
		dropCached(f)
		_ = f.Close() // nothing was written
	}
}

// A record is the content of a small file that is overwritten in place: the length of a value and its CRC-32C, 4 bytes
// each, little endian, and the value. Bytes of an earlier, longer record may follow.
const recordHead = 8

func encodeRecord(value []byte) []byte {
	record := binary.LittleEndian.AppendUint32(make([]byte, 0, recordHead+len(value)), uint32(len(value)))
	return append(binary.LittleEndian.AppendUint32(record, crc32.Checksum(value, castagnoli)), value...)
}

// decodeRecord returns the value of a record, or nil if the record is damaged.
func decodeRecord(record []byte) []byte {
	if len(record) < recordHead {
		return nil
	}
	size, value := uint64(binary.LittleEndian.Uint32(record)), record[recordHead:]
	if size == 0 || size > uint64(len(value)) || crc32.Checksum(value[:size], castagnoli) != binary.LittleEndian.Uint32(record[4:]) {
		return nil
	}
	return value[:size]
}
