package disk

import (
	"bytes"
	"io"
	"math"
	"path/filepath"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
)

// Workaround: raft-wal writes an entry of any size, and calls one of more than 64 MiB corrupt when it reads it. A request
// of 64 MiB makes a larger entry.
//
// Without this file a member takes such an entry for damaged. No issue of raft-wal is known. Delete this file when its limit
// can be set.

// readLarge looks in the file of an entry that raft-wal refuses, and reports whether it has found a large one there.
func (s *Store) readLarge(index uint64, entry *raft.Log) bool {
	dir, name := filepath.Split(s.fileOf(index))
	file, err := s.deletes.OpenReader(filepath.Clean(dir), name)
	if err != nil {
		return false
	}
	defer file.Close()
	var data bytes.Buffer
	data.Grow(segment.MaxEntrySize + s.cfg.SegmentSize)
	if _, err := data.ReadFrom(io.NewSectionReader(file, 0, math.MaxInt64)); err != nil {
		return false
	}
	for e := range intactEntries(data.Bytes(), index) {
		if e.Index == index && len(e.Data) > segment.MaxEntrySize/2 {
			*entry = *e
			return true
		}
	}
	return false
}
