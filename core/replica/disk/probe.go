package disk

import (
	"io"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/probe"
)

// This file shows the writes of the log to the probe of a simulated disk.

// walAppend appends entries to raft-wal's log.
func (s *Store) walAppend(entries []*raft.Log) error {
	stored, err := s.encryption.encrypt(entries)
	if err != nil {
		return err
	}
	if s.probe != nil {
		return s.probe.Append(entries, func([]*raft.Log) error { return s.WAL.StoreLogs(stored) })
	}
	return s.WAL.StoreLogs(stored)
}

// walDelete deletes a range of raft-wal's log.
func (s *Store) walDelete(from, to uint64) error {
	if s.probe != nil {
		return s.probe.Delete(from, to, s.WAL.DeleteRange)
	}
	return s.WAL.DeleteRange(from, to)
}

// simulatedDirectWriter returns the direct writer of a simulated file.
func simulatedDirectWriter(content io.ReaderAt, file probe.DirectFile) directWriter {
	size, w := file.Direct()
	return directWriter{content: content, size: size, open: func() (blockFile, error) { return simulatedBlocks{w}, nil }}
}

type simulatedBlocks struct{ io.WriterAt }

// Close implements io.Closer.
func (simulatedBlocks) Close() error { return nil }
