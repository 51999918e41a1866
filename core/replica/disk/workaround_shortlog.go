package disk

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Workaround: after a crash the log can end before the newest snapshot does: the node was killed while it installed a
// snapshot of the leader, or the disk kept the snapshot and not the end of the log. Raft would append the entry that
// follows the snapshot, and raft-wal accepts only the one that follows its last entry.
//
// Without it such a node fails at its first append. No issue of hashicorp/raft or raft-wal is known. Delete this file when
// raft or raft-wal drops such a log itself.

// dropLogBehindSnapshot deletes all entries of a log that ends before the newest snapshot, or has an entry of another term
// where that snapshot ends. Each of them is either in the snapshot or was never committed.
func (s *Store) dropLogBehindSnapshot() error {
	list, err := s.snapshots.intact()
	last, lastErr := s.LastIndex()
	first, firstErr := s.FirstIndex()
	if err = errors.Join(err, lastErr, firstErr); err != nil || len(list) == 0 || last == 0 || first > list[0].last.index {
		return err
	}
	if end := list[0].last; last >= end.index {
		var entry raft.Log
		if err := s.GetLog(end.index, &entry); err != nil || entry.Term == end.term {
			return err
		}
	}
	return s.DeleteRange(first, last)
}
