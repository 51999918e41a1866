package disk

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// Workaround: after raft has installed a snapshot from the leader it deletes the whole log, also the entries behind the
// snapshot, which this node has acknowledged (hashicorp/raft, issue 697). It then continues as if it still had them.
//
// Without it the cluster can lose acknowledged writes, and the node ends with "log not found". The leader avoids sending
// such a snapshot (peer/workaround_snapshot.go); this file covers entries that arrive while the snapshot is on its way.
// Delete it when raft keeps the entries behind an installed snapshot.

// keepAcknowledged is called before raft deletes the whole log, and says up to which index it may. When the log has the last
// entry of the newest snapshot and more, the entries from there on stay.
func (s *Store) keepAcknowledged(last uint64) (to uint64, err error) {
	list, err := s.snapshots.List()
	if err != nil {
		return 0, fmt.Errorf("snapshots: %w", err)
	}
	if len(list) > 0 && list[0].Index < last && s.hasEntry(list[0].Index, list[0].Term) {
		return list[0].Index - 1, nil
	}
	if len(list) > 0 && list[0].Index < last {
		s.dropped.set(list[0].Index+1, last)
	}
	return last, s.setNumber(keyEmptied, 1)
}

func (s *Store) hasEntry(index, term uint64) bool {
	var entry raft.Log
	return s.GetLog(index, &entry) == nil && entry.Term == term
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
		return s.walDelete(from, to)
	})
}
