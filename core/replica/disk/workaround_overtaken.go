package disk

import (
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// Workaround: a follower of hashicorp/raft can install a snapshot of the leader while it still writes an older one of its
// own. When that one is finished, raft takes it for the newest. If the node leads later, it does not know the term of the
// installed snapshot's last entry, and sends that snapshot again and again instead of the entries behind it.
//
// Without it a follower of such a leader gets no entries until the next snapshot. No issue of hashicorp/raft is known.
// Delete this file when raft never lowers the index of its last snapshot.

// snapshotOrder makes a snapshot fail if a newer one was finished before it.
type snapshotOrder struct {
	mu     sync.Mutex // guards newest
	newest uint64     // index of the newest snapshot that was finished
}

type orderedSink struct {
	raft.SnapshotSink
	order *snapshotOrder
	index uint64
}

// track returns a sink that fails to close once it is overtaken.
func (o *snapshotOrder) track(sink raft.SnapshotSink, index uint64) raft.SnapshotSink {
	return &orderedSink{SnapshotSink: sink, order: o, index: index}
}

// note notes a finished snapshot.
func (o *snapshotOrder) note(index uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.newest = max(o.newest, index)
}

func (o *snapshotOrder) newestIndex() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.newest
}

// Close implements io.Closer. It checks after the slow part, which is the sync of the file. The overtaken snapshot is then
// on the disk, where it does no harm: raft sorts snapshots by their last entry.
func (s *orderedSink) Close() error {
	err := s.SnapshotSink.Close()
	if err == nil {
		s.order.note(s.index)
	}
	if newer := s.order.newestIndex(); newer > s.index {
		return errors.Join(err, fmt.Errorf("the snapshot up to entry %d is not used: one up to entry %d has arrived", s.index, newer))
	}
	return err
}
