package disk

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

var crc64Table = crc64.MakeTable(crc64.ECMA)

// snapshotFolder reads the snapshots of a node, and checks every byte before it returns one.
type snapshotFolder struct {
	dir        string
	encryption *encryption
	names      sync.RWMutex // held while a snapshot gets or loses its name, and for reading while files are opened
}

// listed is a snapshot in the folder.
type listed struct {
	id     string
	last   position      // of a damaged snapshot, by its name
	meta   *snapshotMeta // nil if that is damaged
	damage error
}

// list returns the snapshots, newest first. It checks their metadata only.
func (f *snapshotFolder) list() (list []listed, err error) {
	f.names.RLock()
	defer f.names.RUnlock()
	found, err := os.ReadDir(f.dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("snapshots: %w", err)
	}
	for _, d := range found {
		if !d.IsDir() || strings.HasSuffix(d.Name(), tmpSuffix) {
			continue
		}
		s := listed{id: d.Name(), last: nameOfSnapshot(d.Name())}
		switch s.meta, s.damage = readSnapshotMeta(f.dir, s.id); {
		case s.damage == nil:
			s.last = position{s.meta.Term, s.meta.Index}
		case s.last.index == 0: // no snapshot, such as lost+found
			continue
		case !errors.Is(s.damage, ErrDamaged):
			return nil, fmt.Errorf("snapshots: %w", s.damage)
		}
		list = append(list, s)
	}
	slices.SortFunc(list, func(a, b listed) int {
		return cmp.Or(cmp.Compare(b.last.term, a.last.term), cmp.Compare(b.last.index, a.last.index), cmp.Compare(b.id, a.id))
	})
	return list, nil
}

// openFiles reads the metadata of a snapshot and opens its state. The error is os.ErrNotExist if the snapshot was deleted.
func (f *snapshotFolder) openFiles(id string) (*snapshotMeta, *os.File, error) {
	f.names.RLock()
	defer f.names.RUnlock()
	if _, err := os.Stat(filepath.Join(f.dir, id)); err != nil {
		return nil, nil, err
	}
	meta, err := readSnapshotMeta(f.dir, id)
	if err != nil {
		return nil, nil, err
	}
	if !f.encryption.accepts(meta.Key) {
		return nil, nil, snapshotDamage(id, metaName, errors.New("the snapshot has another key than the data folder"))
	}
	file, err := os.Open(filepath.Join(f.dir, id, stateName))
	if isLost(err) {
		err = snapshotDamage(id, stateName, err)
	}
	return meta, file, err
}

// open compares the checksums of a snapshot, and returns its decrypted file. A pause, if there is one, is called with the
// number of bytes after each read, and can end the comparison with an error.
func (f *snapshotFolder) open(id string, pause func(bytes int) error) (*snapshotMeta, *snapshotReader, error) {
	meta, file, err := f.openFiles(id)
	if err != nil {
		return nil, nil, err
	}
	if pause != nil {
		dropCached(file)
	}
	sum := crc64.New(crc64Table)
	size, err := io.Copy(sum, pausingReader{io.NewSectionReader(file, 0, math.MaxInt64), pause})
	switch {
	case isLost(err):
		err = snapshotDamage(id, stateName, err)
	case err == nil && (size != meta.Size || !bytes.Equal(sum.Sum(nil), meta.CRC)):
		err = snapshotDamage(id, stateName, errors.New("its size or its checksum is not that in "+metaName))
	}
	var content io.Reader
	if err == nil {
		content, err = f.decrypted(meta, file)
	}
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return meta, &snapshotReader{content, file, meta.ConfigurationIndex, position{meta.Term, meta.Index}}, nil
}

func (f *snapshotFolder) decrypted(meta *snapshotMeta, file io.Reader) (io.Reader, error) {
	if meta.Key == "" {
		return bufio.NewReader(file), nil
	}
	content, err := f.encryption.cipher.DecryptStream(bufio.NewReader(file), meta.context())
	if err != nil {
		return nil, snapshotDamage(meta.ID, stateName, err)
	}
	return content, nil
}

// check compares the checksums of a snapshot.
func (f *snapshotFolder) check(id string, pause func(bytes int) error) error {
	_, r, err := f.open(id, pause)
	if err != nil {
		return err
	}
	return r.Close()
}

type pausingReader struct {
	io.Reader
	pause func(bytes int) error // nil: none
}

// Read implements io.Reader.
func (r pausingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err == nil && r.pause != nil {
		err = r.pause(n)
	}
	return n, err
}

// snapshotReader is a snapshot file whose checksum is right.
type snapshotReader struct {
	io.Reader
	io.Closer
	membersIndex uint64
	last         position
}

// MembersIndex is the index of the entry with the member list of a snapshot that [Store.Snapshots] opened; 0 for any other
// reader. Raft restores that list itself, and does not tell its state machine the index.
func MembersIndex(snapshot io.ReadCloser) uint64 {
	if s := openedFile(snapshot); s != nil {
		return s.membersIndex
	}
	return 0
}

// LastIndex works like MembersIndex, for the last entry that the snapshot covers.
func LastIndex(snapshot io.ReadCloser) uint64 {
	if s := openedFile(snapshot); s != nil {
		return s.last.index
	}
	return 0
}

// openedFile is the snapshot that [Store.Snapshots] opened; nil for any other reader.
func openedFile(snapshot io.Reader) *snapshotReader {
	if w, ok := snapshot.(raft.ReadCloserWrapper); ok { // raft counts what is read
		snapshot = w.WrappedReadCloser()
	}
	s, _ := snapshot.(*snapshotReader)
	return s
}
