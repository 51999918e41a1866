package disk

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/internal/entrysum"
)

// GetLog implements raft.LogStore. It returns ErrDamaged, and never a damaged entry.
func (s *Store) GetLog(index uint64, entry *raft.Log) error {
	if s.cache.get(index, entry) || s.dropped.get(index, entry) {
		return nil
	}
	return s.readEntry(index, entry)
}

// readEntry reads an entry from its file, and checks it.
func (s *Store) readEntry(index uint64, entry *raft.Log) error {
	err := s.tryRead(index, entry)
	if errors.Is(err, ErrDamaged) {
		err = s.tryRead(index, entry) // raft may have replaced the entry during the first attempt
	}
	if !errors.Is(err, ErrDamaged) {
		return err
	}
	*entry = raft.Log{}
	if first, _ := s.FirstIndex(); first == 0 || index < first { // raft-wal reads deleted entries in its last file
		return raft.ErrLogNotFound
	}
	s.findings.add(theLog, err, index)
	return err
}

func (s *Store) tryRead(index uint64, entry *raft.Log) error {
	err := guarded(func() error { return s.WAL.GetLog(index, entry) })
	if errors.Is(err, types.ErrCorrupt) && s.readLarge(index, entry) {
		err = nil
	}
	switch {
	case errors.Is(err, raft.ErrLogNotFound), errors.Is(err, wal.ErrClosed), errors.Is(err, os.ErrClosed), IsShortage(err):
		return err
	case errors.Is(err, io.EOF):
		err = errors.New("the file ends before it")
	case err != nil:
	case entry.Index != index || !s.hasRightSum(entry):
		err = errors.New("its checksum is wrong")
	default:
		err = s.encryption.decrypt(entry)
	}
	if err != nil {
		return entryDamage(s.fileOf(index), index, err)
	}
	return nil
}

func (s *Store) hasRightSum(entry *raft.Log) bool {
	if len(entry.Extensions) == 0 {
		return s.unchecked.matches(entry)
	}
	return entrysum.Is(entry, entrysum.Plain) || entrysum.Is(entry, entrysum.Encrypted)
}

// fileOf returns the name of the file that has an entry.
func (s *Store) fileOf(index uint64) string {
	name := logDir(s.cfg.Dir)
	for _, info := range s.meta.files() {
		if info.BaseIndex <= index {
			name = filepath.Join(logDir(s.cfg.Dir), segment.FileName(info))
		}
	}
	return name
}

// uncheckedEntries has the checksums of the entries that an earlier release has written without one. The store makes them
// when it opens, after it has compared the checksums of their batches.
type uncheckedEntries struct {
	mu   sync.Mutex // guards sums
	sums map[uint64][entrysum.Size]byte
}

func (u *uncheckedEntries) matches(entry *raft.Log) bool {
	sum := entrysum.Of(entry, entrysum.Plain)
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.sums[entry.Index] == sum
}

// forget is called when a range of the log was deleted.
func (u *uncheckedEntries) forget(from, to uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.sums, func(index uint64, _ [entrysum.Size]byte) bool { return from <= index && index <= to })
	if len(u.sums) == 0 {
		u.sums = nil
	}
}

// addSums gives new entries their checksums. Those from another member have theirs.
func addSums(entries []*raft.Log) error {
	if err := entrysum.Receive(entries); err != nil {
		return fmt.Errorf("the memory of this machine may be faulty: %w", err)
	}
	return nil
}
