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

// end notes the end of a snapshot, and returns the index of the newest one that was finished.
func (o *snapshotOrder) end(s *orderedSink, finished bool) (newest uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if finished {
		o.newest = max(o.newest, s.index)
	}
	return o.newest
}

// Close implements io.Closer. It checks after the slow part, which is the sync of the file. The overtaken snapshot is then
// on the disk, where it does no harm: raft sorts snapshots by their last entry.
func (s *orderedSink) Close() error {
	err := s.SnapshotSink.Close()
	if newer := s.order.end(s, err == nil); newer > s.index {
		return errors.Join(err, fmt.Errorf("the snapshot up to entry %d is not used: one up to entry %d has arrived", s.index, newer))
	}
	return err
}
