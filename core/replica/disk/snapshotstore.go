package disk

import (
	"bufio"
	"errors"
	"fmt"
	"hash"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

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

// addChecksum rewrites the metadata of a snapshot that has no checksum.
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

// syncEvery is how many bytes of a snapshot are written between two syncs. A sync of the log waits behind each.
const syncEvery = 1 << 20

// snapshotSink writes one snapshot.
type snapshotSink struct {
	store     *snapshotStore
	meta      snapshotMeta
	file      syncingFile
	buffer    *bufio.Writer  // in front of file
	encrypter io.WriteCloser // in front of buffer; nil without a key
	written   int64
	isOwn     bool // this node compresses the state itself, see CompressSnapshot
	closed    bool
}

// syncingFile is a file that is synced while it grows.
type syncingFile struct {
	file     *os.File
	sum      hash.Hash64
	size     int64
	unsynced int // bytes
}

// Write implements io.Writer.
func (f *syncingFile) Write(p []byte) (int, error) {
	n, err := f.file.Write(p)
	_, _ = f.sum.Write(p[:n]) // a hash does not fail
	f.size += int64(n)
	if f.unsynced += n; err != nil || f.unsynced < syncEvery {
		return n, err
	}
	f.unsynced = 0
	return n, f.file.Sync()
}

// newSink begins a snapshot. It replaces the id and the size in meta.
func (s *snapshotStore) newSink(meta raft.SnapshotMeta) (sink *snapshotSink, err error) {
	if meta.ID, err = s.reserveName(position{meta.Term, meta.Index}); err != nil {
		return nil, err
	}
	sink = &snapshotSink{store: s, meta: snapshotMeta{SnapshotMeta: meta, Key: s.encryption.key()}}
	sink.file.sum, sink.buffer = crc64.New(crc64Table), bufio.NewWriter(&sink.file)
	sink.file.file, err = os.OpenFile(filepath.Join(sink.tmp(), stateName), os.O_RDWR|os.O_CREATE, 0o600)
	if err == nil && sink.meta.Key != "" {
		sink.encrypter, err = s.encryption.cipher.EncryptStream(sink.buffer, sink.meta.context())
	}
	if err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return sink, nil
}

// reserveName makes the folder of an unfinished snapshot, with an id that no other snapshot has.
func (s *snapshotStore) reserveName(last position) (id string, err error) {
	s.names.Lock()
	defer s.names.Unlock()
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return "", err
	}
	for ms := time.Now().UnixMilli(); ; ms++ {
		id = fmt.Sprintf("%d-%d-%d", last.term, last.index, ms)
		if _, err := os.Lstat(filepath.Join(s.dir, id)); err == nil {
			continue
		}
		if err := os.Mkdir(filepath.Join(s.dir, id+tmpSuffix), 0o700); !errors.Is(err, os.ErrExist) {
			return id, err
		}
	}
}

func (s *snapshotSink) tmp() string { return filepath.Join(s.store.dir, s.meta.ID+tmpSuffix) }

// ID implements raft.SnapshotSink.
func (s *snapshotSink) ID() string { return s.meta.ID }

// Write implements io.Writer.
func (s *snapshotSink) Write(p []byte) (int, error) {
	s.written += int64(len(p))
	if s.encrypter != nil {
		return s.encrypter.Write(p)
	}
	return s.buffer.Write(p)
}

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error {
	if s.closed {
		return nil
	}
	s.closed = true
	_ = s.file.file.Close() // the file is deleted
	return os.RemoveAll(s.tmp())
}

// Close implements io.Closer. It makes the snapshot durable, and deletes the oldest one.
func (s *snapshotSink) Close() error {
	if s.closed {
		return nil
	}
	if err := s.finish(); err != nil {
		return err
	}
	return s.store.trim()
}

// finish makes the snapshot durable, or deletes it.
func (s *snapshotSink) finish() error {
	if err := s.writeFiles(); err != nil {
		return errors.Join(err, s.Cancel())
	}
	s.closed = true
	s.store.names.Lock()
	err := os.Rename(s.tmp(), filepath.Join(s.store.dir, s.meta.ID))
	s.store.names.Unlock()
	return errors.Join(err, SyncDir(s.store.dir))
}

func (s *snapshotSink) writeFiles() (err error) {
	if s.encrypter != nil {
		err, s.meta.PlainSize = s.encrypter.Close(), s.written
	}
	if err = errors.Join(err, s.buffer.Flush()); err == nil && !s.isOwn {
		err = s.checkContent()
	}
	if err = errors.Join(err, s.file.file.Sync(), s.file.file.Close()); err != nil {
		return err
	}
	s.meta.Size, s.meta.CRC = s.file.size, s.file.sum.Sum(nil)
	text, err := s.meta.encode()
	if err != nil {
		return err
	}
	return WriteFile(filepath.Join(s.tmp(), metaName), text)
}

// checkContent compares a copied snapshot with the checksum that the node which compressed it has put at its end. It
// leaves a format that it does not know to the state machine.
func (s *snapshotSink) checkContent() error {
	file, err := s.store.decrypted(&s.meta, io.NewSectionReader(s.file.file, 0, s.file.size))
	if err != nil {
		return err
	}
	content, err := DecompressSnapshot(file)
	if errors.Is(err, errSnapshotFormat) {
		return nil
	}
	if err == nil {
		_, err = io.Copy(io.Discard, content)
		err = errors.Join(err, content.Close())
	}
	if err != nil {
		return fmt.Errorf("the copy of the snapshot is damaged: %w", err)
	}
	return nil
}
