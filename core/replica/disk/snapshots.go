package disk

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/crc64"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"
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

// A snapshot is a folder named TERM-INDEX-MILLISECONDS with two files, as raft's FileSnapshotStore makes and reads it. Its
// name ends with tmpSuffix while it is written or deleted.
const (
	snapshotDir = "snapshots"
	metaName    = "meta.json"
	stateName   = "state.bin"
	tmpSuffix   = ".tmp"
)

// snapshotMeta is the content of meta.json. A file can lack the fields after CRC.
type snapshotMeta struct {
	raft.SnapshotMeta
	CRC []byte // CRC-64 of state.bin

	Key       string  `json:",omitempty"` // id of the key with which state.bin is encrypted
	PlainSize int64   `json:",omitempty"` // of an encrypted state.bin, when it is decrypted
	Checksum  *uint32 `json:",omitempty"` // see sum
}

// context returns what the encryption of state.bin authenticates.
func (m *snapshotMeta) context() []byte {
	text := fmt.Appendf(nil, "snapshot %d %d %d %d", m.Version, m.Term, m.Index, m.ConfigurationIndex)
	for _, s := range m.Configuration.Servers {
		text = fmt.Appendf(text, " %d %x %x", s.Suffrage, string(s.ID), string(s.Address))
	}
	return text
}

// sum returns the CRC-32C of the fields.
func (m *snapshotMeta) sum() uint32 {
	return crc32.Checksum(fmt.Appendf(m.context(), " %x %x %d %x %x %d", m.ID, m.Peers, m.Size, m.CRC, m.Key, m.PlainSize), castagnoli)
}

// encode returns the content of meta.json, with the checksum.
func (m snapshotMeta) encode() (string, error) {
	m.Checksum = new(m.sum())
	text, err := json.Marshal(m)
	return string(text) + "\n", err
}

// forRaft describes the snapshot as a reader gets it.
func (m *snapshotMeta) forRaft() *raft.SnapshotMeta {
	meta := m.SnapshotMeta
	if m.Key != "" {
		meta.Size = m.PlainSize
	}
	return &meta
}

// nameOfSnapshot returns the last entry of a snapshot by its name; the zero position for another name.
func nameOfSnapshot(id string) (last position) {
	if _, err := fmt.Sscanf(id, "%d-%d-", &last.term, &last.index); err != nil {
		return position{}
	}
	return last
}

// readSnapshotMeta reads and checks meta.json of a snapshot in a folder of snapshots.
func readSnapshotMeta(dir, id string) (*snapshotMeta, error) {
	text, err := os.ReadFile(filepath.Join(dir, id, metaName))
	if err != nil && !isLost(err) {
		return nil, err
	}
	m := new(snapshotMeta)
	if err == nil {
		err = json.Unmarshal(text, m)
	}
	if err == nil {
		err = m.check(id)
	}
	if err != nil {
		return nil, snapshotDamage(id, metaName, err)
	}
	m.ID = id
	return m, nil
}

// check compares the fields with their checksum. Without one it compares those that the snapshot has twice.
func (m *snapshotMeta) check(id string) error {
	switch {
	case m.Version < raft.SnapshotVersionMin || m.Version > raft.SnapshotVersionMax:
		return fmt.Errorf("this release cannot read version %d", m.Version)
	case m.Checksum != nil && *m.Checksum != m.sum():
		return errors.New("its checksum is wrong")
	case m.Checksum != nil:
		return nil
	case nameOfSnapshot(id) != position{m.Term, m.Index}:
		return fmt.Errorf("it names entry %d of term %d, and the folder has another name", m.Index, m.Term)
	case m.Version == 0 || m.ConfigurationIndex > m.Index || len(m.Configuration.Servers) == 0:
		return errors.New("its member list is wrong")
	}
	for _, s := range m.Configuration.Servers {
		if s.ID == "" || s.Suffrage == raft.Voter && len(m.Peers) > 0 && !bytes.Contains(m.Peers, []byte(s.Address)) {
			return errors.New("its member list is wrong")
		}
	}
	return nil
}

func snapshotDamage(id, file string, cause error) error {
	return damagef("snapshot %s: %s: damaged: %v", id, file, cause)
}

// A snapshot file is a magic text, a version, and the bytes of the state machine as a zstd stream. The store compares a
// checksum of the file each time it opens a snapshot. The checksum at the end of the stream travels to other nodes.
const (
	snapshotMagic   = "grovsnp"
	snapshotVersion = 2
)

// maxWindow bounds the memory that a damaged stream can make a reader allocate. Streams of Grove need far less.
const maxWindow = 32 << 20

var errSnapshotFormat = errors.New("this is not a snapshot that this release can read")

// CompressSnapshot starts a snapshot file. Closing the writer that it returns does not close w.
func CompressSnapshot(w io.Writer) (io.WriteCloser, error) {
	if ordered, ok := w.(*orderedSink); ok {
		if sink, ok := ordered.SnapshotSink.(*snapshotSink); ok {
			sink.isOwn = true
		}
	}
	if _, err := w.Write(append([]byte(snapshotMagic), snapshotVersion)); err != nil {
		return nil, err
	}
	return zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
}

// DecompressSnapshot gives the bytes of the state machine. Closing the reader that it returns does not close r.
func DecompressSnapshot(r io.Reader) (io.ReadCloser, error) {
	var head [len(snapshotMagic) + 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, fmt.Errorf("%w: %w", errSnapshotFormat, err)
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic {
		return nil, errSnapshotFormat
	}
	if version := head[len(snapshotMagic)]; version != snapshotVersion {
		return nil, fmt.Errorf("%w: version %d", errSnapshotFormat, version)
	}
	file := openedFile(r) != nil
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(!file), zstd.WithDecoderMaxWindow(maxWindow),
		zstd.IgnoreChecksum(file)) // the store has checked the file
	if err != nil {
		return nil, err
	}
	if file { // Close waits for the last read, which could take long with a connection
		return newReadAhead(z.IOReadCloser()), nil
	}
	return z.IOReadCloser(), nil
}

// A readAhead has aheadPieces buffers. They grow from firstPiece to largestPiece bytes, so small streams stay cheap.
const (
	aheadPieces  = 8
	firstPiece   = 16 << 10
	largestPiece = 1 << 20
)

// readAhead reads a stream in a goroutine, ahead of its caller. It hands over large pieces, because waking a thread for each
// block of zstd leaves the processors idle for a third of the time. One goroutine may use it.
type readAhead struct {
	from   io.ReadCloser
	empty  chan []byte // closed by Close
	filled chan []byte // closed when the goroutine ends
	err    error       // why it has ended; set before filled is closed

	piece []byte // being read
	at    int    // in piece
}

// newReadAhead starts the goroutine. It ends at the first error of from, or by Close.
func newReadAhead(from io.ReadCloser) *readAhead {
	r := &readAhead{from: from, empty: make(chan []byte, aheadPieces), filled: make(chan []byte, aheadPieces)}
	for range aheadPieces - 1 { // the first Read adds the last
		r.empty <- nil
	}
	go r.fill(r.empty)
	return r
}

func (r *readAhead) fill(empty <-chan []byte) {
	defer close(r.filled)
	size := firstPiece
	for piece := range empty {
		if len(piece) < size {
			piece = make([]byte, size)
		}
		have := 0
		for n := 0; have < len(piece) && r.err == nil; have += n {
			n, r.err = r.from.Read(piece[have:])
		}
		if r.filled <- piece[:have]; r.err != nil {
			return
		}
		size = min(2*size, largestPiece)
	}
	r.err = io.ErrClosedPipe
}

// Read implements io.Reader.
func (r *readAhead) Read(p []byte) (int, error) {
	for r.at == len(r.piece) {
		next, ok := <-r.filled
		if !ok {
			return 0, r.err
		}
		r.empty <- r.piece
		r.piece, r.at = next, 0
	}
	n := copy(p, r.piece[r.at:])
	r.at += n
	return n, nil
}

// Close waits for the end of the goroutine, and closes the stream.
func (r *readAhead) Close() error {
	if r.empty != nil {
		close(r.empty)
		r.empty = nil
	}
	for open := true; open; {
		_, open = <-r.filled
	}
	return r.from.Close()
}
