package disk

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// Workaround: raft syncs a snapshot file once, at its end. The disk then writes hundreds of megabytes in one piece, and a
// sync of the log waits behind them.
//
// Without it writes of clients stall at the end of each large snapshot. No issue of hashicorp/raft is known. Delete this
// file when raft's store syncs while it writes.

// syncEvery is how many bytes of a snapshot are written between two syncs.
const syncEvery = 1 << 20

// syncingStore is a snapshot store whose files are synced while they grow.
type syncingStore struct {
	raft.SnapshotStore
	dir string // the data folder
}

// Create implements raft.SnapshotStore.
func (s syncingStore) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, transport raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, members, membersIndex, transport)
	if err != nil {
		return nil, err
	}
	return &syncingSink{SnapshotSink: sink, name: filepath.Join(s.dir, snapshotDir, sink.ID()+".tmp", "state.bin")}, nil
}

type syncingSink struct {
	raft.SnapshotSink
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
