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

// snapshotOrder makes a snapshot fail if a newer one was finished while it was written.
type snapshotOrder struct {
	mu   sync.Mutex            // guards open, and the field newer of the sinks in it
	open map[*orderedSink]bool // the snapshots that are being written
}

type orderedSink struct {
	raft.SnapshotSink
	order *snapshotOrder
	index uint64
	newer uint64 // index of a snapshot that has overtaken this one; 0: none
}

// track returns a sink that fails to close once it is overtaken.
func (o *snapshotOrder) track(sink raft.SnapshotSink, index uint64) raft.SnapshotSink {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open == nil {
		o.open = make(map[*orderedSink]bool)
	}
	s := &orderedSink{SnapshotSink: sink, order: o, index: index}
	o.open[s] = true
	return s
}

// end forgets a sink, and returns the index of the snapshot that has overtaken it, or 0. A finished sink overtakes older
// ones.
func (o *snapshotOrder) end(s *orderedSink, finished bool) (newer uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.open, s)
	for other := range o.open {
		if finished && other.index < s.index {
			other.newer = s.index
		}
	}
	return s.newer
}

// Close implements io.Closer. It checks after the slow part, which is the sync of the file. The overtaken snapshot is then
// on the disk, where it does no harm: raft sorts snapshots by their last entry.
func (s *orderedSink) Close() error {
	err := s.SnapshotSink.Close()
	if newer := s.order.end(s, err == nil); newer > 0 {
		return errors.Join(err, fmt.Errorf("the snapshot up to entry %d is not used: one up to entry %d has arrived", s.index, newer))
	}
	return err
}

// Cancel implements raft.SnapshotSink.
func (s *orderedSink) Cancel() error {
	s.order.end(s, false)
	return s.SnapshotSink.Cancel()
}
