package disk

import (
	"io"

	"github.com/hashicorp/raft"
)

// Workaround: raft restores the member list of a snapshot itself and does not tell its state machine the index of that list.
//
// Without it a node that starts from a snapshot does not know on which member list a later change rests. No issue of
// hashicorp/raft is known. Delete this file when raft passes the snapshot's metadata to FSM.Restore.

// snapshotStore is raft's snapshot store. The readers that it opens know the index of the member list.
type snapshotStore struct{ raft.SnapshotStore }

// Open implements raft.SnapshotStore.
func (s snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	return meta, &snapshotReader{r, meta.ConfigurationIndex}, nil
}

type snapshotReader struct {
	io.ReadCloser
	membersIndex uint64
}

// MembersIndex is the index of the entry with the member list of a snapshot that [Store.Snapshots] opened; 0 for any other
// reader.
func MembersIndex(snapshot io.ReadCloser) uint64 {
	if s := openedFile(snapshot); s != nil {
		return s.membersIndex
	}
	return 0
}

// openedFile is the snapshot that [Store.Snapshots] opened; nil for any other reader.
func openedFile(snapshot io.Reader) *snapshotReader {
	if w, ok := snapshot.(raft.ReadCloserWrapper); ok { // raft counts what is read
		snapshot = w.WrappedReadCloser()
	}
	s, _ := snapshot.(*snapshotReader)
	return s
}
