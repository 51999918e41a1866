package disk

import (
	"errors"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/internal/planted"
	"github.com/grove-coordination/grove/core/internal/probe"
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
