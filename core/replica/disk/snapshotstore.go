package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
)

var _ raft.SnapshotStore = (*snapshotStore)(nil)

// snapshotStore is raft's snapshot store. raft.FileSnapshotStore would not do: it has no checksum for the metadata, decides
// by them which snapshots to delete, and writes and frees each file in one piece, for which a sync of the log has to wait.
type snapshotStore struct {
	snapshotFolder
	retain   int
	findings *findings
	deletes  *backgroundDelete
	order    snapshotOrder
}

// prepare makes the folder, and deletes the snapshots that the node was writing or deleting when it was killed.
func (s *snapshotStore) prepare() error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return fmt.Errorf("snapshots: %w", err)
	}
	found, err := os.ReadDir(s.dir)
	for _, d := range found {
		if filepath.Ext(d.Name()) == tmpSuffix {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.dir, d.Name())))
		}
	}
	if err != nil {
		return fmt.Errorf("snapshots: %w", err)
	}
	return nil
}

// intact returns the snapshots that are not known to be damaged, newest first, and notes the others.
func (s *snapshotStore) intact() ([]listed, error) {
	newest := s.order.newestIndex()
	list, err := s.list()
	if err != nil {
		return nil, err
	}
	if newest > 0 && !slices.ContainsFunc(list, func(l listed) bool { return l.last.index >= newest }) {
		s.findings.add(fmt.Sprint(newest), damagef("the snapshot up to entry %d is missing in %s", newest, s.dir), newest)
	}
	for _, l := range list {
		if l.damage != nil {
			s.findings.add(l.id, l.damage, l.last.index)
		}
	}
	damaged := s.findings.unrepaired()
	return slices.DeleteFunc(list, func(l listed) bool { return l.damage != nil || damaged[l.id].cause != nil }), nil
}

// List implements raft.SnapshotStore. It fails while the newest snapshot is damaged: an older one is of no use to a
// follower, and raft would send it again and again.
func (s *snapshotStore) List() (metas []*raft.SnapshotMeta, err error) {
	list, err := s.intact()
	if err != nil {
		return nil, err
	}
	for name, f := range s.findings.unrepaired() {
		if name != theLog && f.index > 0 && (len(list) == 0 || list[0].last.index < f.index) {
			return nil, f.cause
		}
	}
	for _, l := range list {
		metas = append(metas, l.meta.forRaft())
	}
	return metas, nil
}

// Open implements raft.SnapshotStore.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.open(id, nil)
	if err != nil {
		return nil, nil, s.noted(id, err)
	}
	return meta.forRaft(), r, nil
}

// noted notes an error of a snapshot if it is damage, and returns it.
func (s *snapshotStore) noted(id string, err error) error {
	if errors.Is(err, ErrDamaged) {
		s.findings.add(id, err, nameOfSnapshot(id).index)
	}
	return err
}

// Create implements raft.SnapshotStore.
func (s *snapshotStore) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.newSink(raft.SnapshotMeta{
		Version: version, Index: index, Term: term, Configuration: members, ConfigurationIndex: membersIndex,
	})
	if err != nil {
		return nil, fmt.Errorf("snapshots: %w", err)
	}
	return s.order.track(sink, index), nil
}

// trim deletes the intact snapshots beyond those that the node retains.
func (s *snapshotStore) trim() error {
	list, err := s.intact()
	for _, l := range list[min(s.retain, len(list)):] {
		err = errors.Join(err, s.remove(l.id))
	}
	return err
}

// remove deletes a snapshot, if it exists. Its space is freed in the background, and Store.Close waits for that.
func (s *snapshotStore) remove(id string) error {
	name := filepath.Join(s.dir, id)
	s.names.Lock()
	err := os.Rename(name, name+tmpSuffix)
	s.names.Unlock()
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err = errors.Join(err, SyncDir(s.dir)); err != nil {
		return err
	}
	held := holdLarge(filepath.Join(name+tmpSuffix, stateName))
	err = os.RemoveAll(name + tmpSuffix)
	s.deletes.running.Go(func() {
		s.deletes.oneFile.Lock()
		defer s.deletes.oneFile.Unlock()
		release(held)
	})
	return err
}

// addChecksum rewrites the metadata of a snapshot of an earlier release.
func (s *snapshotStore) addChecksum(l listed) error {
	text, err := l.meta.encode()
	if err != nil {
		return err
	}
	return WriteFile(filepath.Join(s.dir, l.id, metaName), text)
}

// rewrite replaces a snapshot by one with the present key.
func (s *snapshotStore) rewrite(id string) error {
	meta, content, err := s.open(id, nil)
	if err != nil {
		return err
	}
	defer content.Close()
	sink, err := s.newSink(meta.SnapshotMeta)
	if err != nil {
		return err
	}
	if _, err := io.Copy(sink, content); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := sink.finish(); err != nil {
		return err
	}
	return s.remove(id)
}
