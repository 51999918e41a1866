package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/internal/planted"
	"github.com/grove-coordination/grove/core/internal/probe"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/raftlog"
)

var (
	_ raft.LogStore          = (*Store)(nil)
	_ raft.MonotonicLogStore = (*Store)(nil)
	_ raft.StableStore       = (*Store)(nil)
)

// Config is what a store needs to open.
type Config struct {
	Dir            string // for log and snapshots; made when missing. The caller makes sure that only one process uses it
	SegmentSize    int    // bytes of a log file, which is allocated whole
	SnapshotRetain int    // snapshots that are kept
	Logger         *raftlog.Logger

	OnFailure    func()              // called once, after the first write that failed
	BeforeAppend func([]*raft.Log)   // sees entries before they are written, unless the disk has failed; nil: none
	AfterAppend  func([]*raft.Log)   // sees entries when they are durable; nil: none
	OnSync       func(time.Duration) // called after each sync of a log file with the time that it took; nil: not called
	FileSystem   FileSystem          // for the files of the log; nil: the operating system's
	MetaStore    types.MetaStore     // for tests: in place of raft-wal's bolt database

	// Deprecated: the store does not call HasPeers.
	HasPeers func() bool
}

// Store is what raft keeps on disk. After the first failed write it refuses every other, so whatever raft then tells other
// nodes is durable.
type Store struct {
	*wal.WAL
	cfg       Config
	probe     probe.Probe // nil, except on a simulated disk
	meta      *metaStore
	failure   *failure
	deletes   *backgroundDelete
	snapshots raft.SnapshotStore
	cache     cache
	dropped   droppedEntries
	order     snapshotOrder
	appends   appends
	pace      pace
	marked    cluster.ID    // that cluster.id names: the log has held entries of this cluster; 0: there is no such file
	filled    uint64        // the log file that keyFilled names. Only StoreLogs, which raft calls from one goroutine, uses it
	noVote    atomic.Uint64 // this node votes in no term up to this one, see RefuseVotes
	vote      vote          // the last one that is stored. Only raft's main goroutine uses it, and voteTerm
	voteTerm  uint64        // in which raft is about to vote, see setVoteTerm
}

// Open opens the store in a folder, after checking and repairing the log.
func Open(cfg Config) (*Store, error) {
	dir := logDir(cfg.Dir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("log: %w", err)
	}
	if cfg.OnFailure == nil {
		cfg.OnFailure = func() {}
	}
	if cfg.OnSync == nil {
		cfg.OnSync = func(time.Duration) {}
	}
	if cfg.BeforeAppend == nil {
		cfg.BeforeAppend = func([]*raft.Log) {}
	}
	if cfg.AfterAppend == nil {
		cfg.AfterAppend = func([]*raft.Log) {}
	}
	if cfg.MetaStore == nil {
		cfg.MetaStore = new(metadb.BoltMetaDB)
	}
	s := &Store{cfg: cfg, failure: &failure{onFirst: cfg.OnFailure}, probe: probe.Of(cfg.FileSystem)}
	s.meta = &metaStore{MetaStore: cfg.MetaStore, failure: s.failure}
	if s.probe != nil {
		s.meta.MetaStore = s.probe.WrapMeta(cfg.MetaStore)
	}
	if err := removeUnfinishedSnapshots(cfg.Dir); err != nil {
		return nil, err
	}
	var err error
	if s.marked, err = readMarker(cfg.Dir); err != nil {
		return nil, err
	}
	if s.snapshots, err = raft.NewFileSnapshotStoreWithLogger(cfg.Dir, cfg.SnapshotRetain, cfg.Logger.Named("snapshot")); err != nil {
		return nil, fmt.Errorf("snapshots: %w", err)
	}
	if err := s.openLog(dir); err != nil {
		return nil, errors.Join(err, s.meta.Close())
	}
	if err := errors.Join(s.readVote(), s.dropLogBehindSnapshot()); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if s.probe != nil {
		s.probe.Opened(s)
	}
	return s, nil
}

func logDir(dir string) string { return filepath.Join(dir, "wal") }

// openLog checks the log and hands it to raft-wal.
func (s *Store) openLog(dir string) error {
	vfs := &files{s.cfg.FileSystem, s.failure, s.cfg.OnSync}
	if vfs.VFS == nil {
		vfs.VFS = fs.New()
	}
	_, isBolt := s.cfg.MetaStore.(*metadb.BoltMetaDB)
	if name := filepath.Join(dir, metadb.FileName); s.marked != 0 && isBolt {
		if _, err := os.Stat(name); errors.Is(err, os.ErrNotExist) {
			return metaStoreDamaged(name, "it is missing")
		}
	}
	check := checker{vfs: vfs, meta: s.meta, dir: dir, segmentSize: uint32(s.cfg.SegmentSize)}
	if err := check.repair(); err != nil {
		return err
	}
	s.filled = check.filled
	var err error
	s.deletes = &backgroundDelete{VFS: vfs, logger: s.cfg.Logger.Logger}
	s.WAL, err = wal.Open(dir, wal.WithMetaStore(s.meta), wal.WithSegmentFiler(segment.NewFiler(dir, s.deletes)),
		wal.WithSegmentSize(s.cfg.SegmentSize), wal.WithLogger(s.cfg.Logger.Named("wal")))
	if err != nil {
		return fmt.Errorf("log in %s: %w", dir, err)
	}
	if err := SyncDir(dir); err != nil { // a crash may have prevented raft-wal from doing it when it made the last file
		return errors.Join(fmt.Errorf("log: %w", err), s.WAL.Close())
	}
	return nil
}

// Close closes all files.
func (s *Store) Close() error {
	defer s.deletes.wait()
	s.storeVoteForFirstRelease()
	return s.WAL.Close()
}

// Err is the first error of a write; nil while the disk works. After an error the store writes nothing more.
func (s *Store) Err() error { return s.failure.err() }

// Writes returns a number that grows whenever a write to the log, the term or the vote begins or ends, and whether one is
// under way. It does not wait for the disk.
func (s *Store) Writes() (progress uint64, underWay bool) {
	ended := s.failure.ended.Load()
	begun := s.failure.begun.Load()
	return begun + ended, begun > ended
}

// Snapshots is the snapshot store for raft.
func (s *Store) Snapshots() raft.SnapshotStore {
	return snapshotStore{syncingStore{s.snapshots, s.cfg.Dir, s.deletes, &s.order}}
}

// StoreLog implements raft.LogStore.
func (s *Store) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (s *Store) StoreLogs(entries []*raft.Log) error {
	err := s.failure.do("append to the log", func() error {
		s.cfg.BeforeAppend(entries)
		s.dropped.clear()
		if planted.Is("notice-before-write") {
			s.cfg.AfterAppend(entries)
		}
		began := time.Now()
		if err := s.walAppend(entries); err != nil {
			return err
		}
		if err := s.noteFilled(entries[len(entries)-1].Index); err != nil {
			return err
		}
		s.appends.add(entries, time.Since(began))
		s.pace.note(time.Since(began))
		s.cache.add(entries)
		return nil
	})
	if err == nil {
		s.cfg.AfterAppend(entries)
	}
	return err
}

// GetLog implements raft.LogStore.
func (s *Store) GetLog(index uint64, entry *raft.Log) error {
	if s.cache.get(index, entry) || s.dropped.get(index, entry) {
		return nil
	}
	return s.WAL.GetLog(index, entry)
}

// SetUint64 implements raft.StableStore.
func (s *Store) SetUint64(key []byte, value uint64) error {
	if string(key) == string(keyLastVoteTerm) {
		return s.setVoteTerm(value)
	}
	defer func(began time.Time) { s.pace.note(time.Since(began)) }(time.Now())
	return hideTermError(key, s.WAL.SetUint64(key, value))
}
