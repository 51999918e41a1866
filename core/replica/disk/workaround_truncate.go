package disk

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Workaround: after raft has installed a snapshot from the leader it deletes the whole log, also the entries behind the
// snapshot, which this node has acknowledged (hashicorp/raft, issue 697). It then continues as if it still had them.
//
// Without it the cluster can lose acknowledged writes, and the node ends with "log not found". The leader avoids sending
// such a snapshot (peer/workaround_snapshot.go); this file covers entries that arrive while the snapshot is on its way.
// Delete it when raft keeps the entries behind an installed snapshot.

// keepAcknowledged is called before raft deletes the whole log, and says up to which index it may. When the log has the
// last entry of the newest snapshot and more, the entries from there on stay.
func (s *Store) keepAcknowledged(last uint64) (to uint64, err error) {
	list, err := s.snapshots.intact()
	if err != nil {
		return 0, err
	}
	if len(list) == 0 {
		return last, nil
	}
	end := list[0].last
	if end.index < last {
		var entry raft.Log
		switch err := s.GetLog(end.index, &entry); {
		case err == nil && entry.Term == end.term:
			return end.index - 1, nil
		case errors.Is(err, ErrDamaged): // the entries behind it may be those of the leader
			if err := s.lost.raise(s.end.get().position); err != nil {
				return 0, err
			}
		}
		s.dropped.set(end.index+1, last)
	}
	return last, s.meta.SetStable(keyEmptiedAt, end.encode())
}

// DeleteRange implements raft.LogStore.
func (s *Store) DeleteRange(from, to uint64) error {
	s.cache.clear()
	return s.failure.do("delete log entries", func() error {
		first, err := s.FirstIndex()
		last, lastErr := s.LastIndex()
		if err = errors.Join(err, lastErr); err == nil && from <= first && to >= last {
			to, err = s.keepAcknowledged(last)
		}
		if err != nil {
			return err
		}
		defer s.unchecked.forget(from, to)
		return s.walDelete(from, to)
	})
}
