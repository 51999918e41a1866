package disk

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// Workaround: raft syncs a snapshot file once, at its end. The disk then writes hundreds of megabytes in one piece, and a
// sync of the log waits behind them. It waits again when raft deletes the oldest snapshot in one piece.
//
// Without it writes of clients stall at the end of each large snapshot. No issue of hashicorp/raft is known. Delete this
// file when raft's store does both in steps.

// syncEvery is how many bytes of a snapshot are written between two syncs.
const syncEvery = 1 << 20

// syncingStore is a snapshot store whose files are synced while they grow.
type syncingStore struct {
	raft.SnapshotStore
	dir     string // the data folder
	deletes *backgroundDelete
	order   *snapshotOrder
}

// Create implements raft.SnapshotStore.
func (s syncingStore) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, transport raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, transport)
	if err != nil {
		return nil, err
	}
	name := filepath.Join(s.dir, snapshotDir, sink.ID()+".tmp", "state.bin")
	return &syncingSink{SnapshotSink: s.order.track(sink, index), store: s, name: name}, nil
}

type syncingSink struct {
	raft.SnapshotSink
	store    syncingStore
	name     string // of the file that raft writes
	unsynced int    // bytes
}

// Write implements io.Writer.
func (s *syncingSink) Write(p []byte) (int, error) {
	n, err := s.SnapshotSink.Write(p)
	if s.unsynced += n; err != nil || s.unsynced < syncEvery {
		return n, err
	}
	file, err := os.OpenFile(s.name, os.O_WRONLY, 0)
	if err != nil {
		return n, nil // perhaps no descriptor is free; raft's own sync makes the snapshot durable
	}
	s.unsynced = 0
	return n, errors.Join(file.Sync(), file.Close())
}

// Close implements io.Closer. Raft deletes old snapshots here. Their space is freed in the background, and Store.Close waits
// for that.
func (s *syncingSink) Close() error {
	dir := filepath.Join(s.store.dir, snapshotDir)
	var held []*os.File
	old, _ := os.ReadDir(dir) // raft's List would warn about the snapshot that is being written
	for _, folder := range old {
		if filepath.Ext(folder.Name()) == ".tmp" {
			continue
		}
		if file := holdLarge(filepath.Join(dir, folder.Name(), "state.bin")); file != nil {
			held = append(held, file)
		}
	}
	err := s.SnapshotSink.Close()
	for _, file := range held {
		s.store.deletes.running.Go(func() {
			s.store.deletes.oneFile.Lock()
			defer s.store.deletes.oneFile.Unlock()
			if SyncDir(dir) == nil {
				release(file)
			} else {
				_ = file.Close() // nothing was written
			}
		})
	}
	return err
}
