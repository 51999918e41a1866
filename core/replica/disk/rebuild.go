package disk

import (
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// rebuild replaces the log by one that has the entries of a run, with the present key. It writes new files beside the old
// ones, and then changes the list of files in one step, so a crash leaves the old log or the new one. raft-wal deletes the
// files of the other when it opens the log.
func (c *checker) rebuild(kept run, entries iter.Seq2[*raft.Log, error], e *encryption, beforeChange func() error) error {
	if err := c.deleteUnlisted(); err != nil {
		return err
	}
	draft := &draftMeta{state: types.PersistentState{NextSegmentID: c.state.NextSegmentID + 1, Segments: []types.SegmentInfo{{
		ID: c.state.NextSegmentID, BaseIndex: max(kept.first, 1), MinIndex: max(kept.first, 1),
		SizeLimit: c.segmentSize, Codec: wal.CodecBinaryV1, CreateTime: time.Now(),
	}}}}
	log, err := wal.Open(c.dir, wal.WithMetaStore(draft), wal.WithSegmentFiler(segment.NewFiler(c.dir, unlistedFiles{c.vfs})),
		wal.WithSegmentSize(int(c.segmentSize)), wal.WithLogger(hclog.NewNullLogger()))
	if err != nil {
		return err
	}
	err = c.copyRun(kept, entries, e, log)
	// DeleteRange deletes nothing here. It waits until raft-wal has made the next file.
	if err = errors.Join(err, log.DeleteRange(kept.last.index+1, kept.last.index+1), log.Close()); err != nil {
		return errors.Join(err, c.deleteUnlisted()) // the disk may be full
	}
	if err := beforeChange(); err != nil {
		return err
	}
	if err := c.meta.CommitState(draft.state); err != nil {
		return err
	}
	return c.load()
}

// deleteUnlisted deletes the files that an earlier attempt has left.
func (c *checker) deleteUnlisted() error {
	names, err := c.vfs.ListDir(c.dir)
	for _, name := range names {
		listed := slices.ContainsFunc(c.state.Segments, func(info types.SegmentInfo) bool { return segment.FileName(info) == name })
		if !listed && filepath.Ext(name) == ".wal" {
			err = errors.Join(err, c.vfs.Delete(c.dir, name))
		}
	}
	return err
}

func (c *checker) copyRun(kept run, entries iter.Seq2[*raft.Log, error], e *encryption, to raft.LogStore) error {
	var pending []*raft.Log
	size, next := 0, kept.first
	for entry, err := range entries {
		if next > kept.last.index || kept.first == 0 {
			break
		}
		if err != nil {
			return err
		}
		pending, size, next = append(pending, detached(entry)), size+len(entry.Data)+entryOverhead, next+1
		if size < min(writeSize, int(c.segmentSize)) && next <= kept.last.index {
			continue
		}
		if pending, err = e.encrypt(pending); err != nil {
			return err
		}
		if err := to.StoreLogs(pending); err != nil {
			return err
		}
		pending, size = nil, 0
	}
	if kept.first > 0 && next <= kept.last.index {
		return damagef("entry %d of the log in %s could be read only once", next, c.dir)
	}
	return nil
}

// decrypted returns the intact entries from an index on, up to the first gap. An entry is valid until the next one.
func (c *checker) decrypted(from uint64, e *encryption) iter.Seq2[*raft.Log, error] {
	return func(yield func(*raft.Log, error) bool) {
		var last uint64
		for _, info := range c.state.Segments {
			if !info.SealTime.IsZero() && info.MaxIndex < from {
				continue
			}
			f, err := c.read(info)
			if err != nil {
				yield(nil, err)
				return
			}
			for entry := range f.entries() {
				if entry.Index < from {
					continue
				}
				if last > 0 && entry.Index != last+1 {
					return
				}
				if err = e.decrypt(entry); err != nil {
					err = refusal(entryDamage(c.path(info), entry.Index, err))
				}
				if last = entry.Index; !yield(entry, err) || err != nil {
					return
				}
			}
		}
	}
}

func entryDamage(file string, index uint64, cause error) error {
	return damagef("entry %d in %s is damaged: %v", index, file, cause)
}

// unlistedFiles hides the files of the old log from raft-wal, which would delete them.
type unlistedFiles struct{ types.VFS }

// ListDir implements types.VFS.
func (unlistedFiles) ListDir(string) ([]string, error) { return nil, nil }

// draftMeta keeps the list of the new files in memory. raft-wal's lock guards it.
type draftMeta struct{ state types.PersistentState }

// Load implements types.MetaStore.
func (d *draftMeta) Load(string) (types.PersistentState, error) { return d.state, nil }

// CommitState implements types.MetaStore.
func (d *draftMeta) CommitState(state types.PersistentState) error {
	d.state = state
	return nil
}

// GetStable implements types.MetaStore.
func (*draftMeta) GetStable([]byte) ([]byte, error) { return nil, nil }

// SetStable implements types.MetaStore.
func (*draftMeta) SetStable(key, _ []byte) error { return fmt.Errorf("a draft has no key %s", key) }

// Close implements io.Closer.
func (*draftMeta) Close() error { return nil }
