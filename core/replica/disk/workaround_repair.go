package disk

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/coretest/planted"
)

// Workaround: raft-wal does not clean up the end of its last file after a crash.
//
//   - It continues behind a write that was cut off and leaves the rest of that write in the file. If the rest contains the
//     index that ends a file, raft-wal accepts no more entries. So repairLast overwrites it with zeros.
//   - When the process was killed between the last append to a file and the note that the next file exists, raft-wal
//     accepts no more entries either. So repairLast writes the note.
//   - Entries whose fdatasync failed can still be in the kernel's memory after a restart of the process. raft-wal would
//     treat them as durable, and a power cut would take them. So repairLast writes the last batch again and syncs it.
//
// Without it a node that was killed at a bad moment cannot start, or can lose acknowledged entries. Delete this file when
// raft-wal does these three things; the simulation of power cuts in core/coretest fails if it does not.

// repairLast repairs the file to which the log is written. The checker has read it last, and has found no damage.
func (c *checker) repairLast(f logFile) error {
	switch {
	case f.missing:
		return nil // raft-wal makes it
	case f.tooShort(): // the crash came before its size was durable: raft-wal makes a missing file again, but does not enlarge one
		return c.vfs.Delete(c.dir, segment.FileName(f.info))
	}
	if err := c.rewriteEnd(segment.FileName(f.info), f.data, f.last); err != nil {
		return fmt.Errorf("log: repair %s: %w", c.path(f.info), err)
	}
	if f.last.index == 0 {
		return nil
	}
	return c.seal(c.state, f.info, f.last, f.count)
}

// rewriteEnd writes the last batch again, and zeros over an unfinished write behind it.
func (c *checker) rewriteEnd(name string, data []byte, last fileBatch) error {
	unfinished := trimZeros(data[last.end:])
	clear(unfinished)
	if last.end+len(unfinished) == 0 || planted.Is("start-without-sync") && len(unfinished) == 0 {
		return nil
	}
	f, err := c.vfs.OpenWriter(c.dir, name)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data[last.start:last.end+len(unfinished)], int64(last.start))
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// seal notes that a file is full, and which file is next.
func (c *checker) seal(state types.PersistentState, full types.SegmentInfo, last fileBatch, entries int) error {
	full.SealTime, full.MaxIndex = time.Now(), full.BaseIndex+uint64(entries)-1
	full.IndexStart = uint64(last.index + frameHeaderSize)
	next := types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: full.MaxIndex + 1, MinIndex: full.MaxIndex + 1,
		Codec: full.Codec, CreateTime: full.SealTime, SizeLimit: c.segmentSize,
	}
	state.NextSegmentID++
	state.Segments = append(state.Segments[:len(state.Segments)-1], full, next)
	if err := c.meta.CommitState(state); err != nil {
		return fmt.Errorf("log in %s: %w", c.dir, err)
	}
	return nil
}
