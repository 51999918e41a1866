package offline

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// A saved file is, integers big-endian:
//
//	8   "GROVEBAK"
//	4   version, 1; encrypted.go describes version 2
//	    a zstd stream of frames: kind, 1 byte; length, 4 bytes; bytes
//	32  SHA-256 of everything before
//
//	1  head   a Head, as JSON; the first frame, and there is one
//	2  state  a part of the state, in order; none when the log has everything
//	3  entry  index, term, time in ns since 1970 or 0, 8 bytes each; kind, 1 byte; data
//	4  end    the last frame
const (
	fileMagic    = "GROVEBAK"
	clearVersion = 1 // also of a file of changes

	frameHead, frameState, frameEntry, frameEnd = 1, 2, 3, 4

	maxFrame  = batch.MaxLargeRecord + 1<<20
	maxWindow = 32 << 20
	partSize  = 256 << 10
)

var errFile = errors.New("the file is damaged, or is no backup")

// Head says where a saved file comes from.
type Head struct {
	Cluster string    `json:"cluster"`
	Node    string    `json:"node"`
	Saved   time.Time `json:"saved"`
	Index   uint64    `json:"index"` // of the last entry in the state; 0: there is no state, and the log has everything
	Term    uint64    `json:"term"`
	Release string    `json:"release,omitempty"` // of the program that saved it

	Encrypted string `json:"encrypted,omitempty"` // for which key, as backupkey.Keys.Name says; "" for clear text
	OnlyKeys  string `json:"only_keys,omitempty"` // the root of etcd's keys, if the file has nothing else; see etcd.go

	FromEncrypted bool `json:"from_encrypted,omitempty"` // the data folder was encrypted

	Followed bool `json:"followed,omitempty"` // the cluster had a continuous backup

	// Of the last transaction in the state. Only backups of a running server have them here.
	Zxid int64     `json:"zxid,omitempty"`
	Time time.Time `json:"time,omitzero"`
}

// write writes p as a saved file.
func write(w io.Writer, p point, keys backupkey.Keys) error {
	version, content := uint32(clearVersion), writeCompressed
	if keys.Name() != "" {
		version, content = encryptedVersion, func(w io.Writer, p point) error { return writeEncrypted(w, p, keys) }
	}
	sum := sha256.New()
	out := io.MultiWriter(w, sum)
	if _, err := out.Write(binary.BigEndian.AppendUint32([]byte(fileMagic), version)); err != nil {
		return err
	}
	if err := content(out, p); err != nil {
		return err
	}
	_, err := w.Write(sum.Sum(nil))
	return err
}

func writeCompressed(w io.Writer, p point) error {
	z, err := newSections(w)
	if err != nil {
		return err
	}
	return cmp.Or(writeFrames(z, p), z.Close()) // Close repeats the error of a write
}

func writeFrames(w io.Writer, p point) error {
	about := p.about()
	about.Encrypted = "" // that of a data folder says nothing about this file
	head, err := json.Marshal(about)
	if err == nil {
		err = writeFrame(w, frameHead, head)
	}
	if err == nil {
		err = writeState(w, p)
	}
	if err != nil {
		return err
	}
	for s, err := range p.entries() {
		if err != nil {
			return err
		}
		if err := writeFrame(w, frameEntry, s.Append(nil)); err != nil {
			return err
		}
	}
	return writeFrame(w, frameEnd, nil)
}

func writeFrame(w io.Writer, kind byte, data []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(data))), data...))
	return err
}

func writeState(w io.Writer, p point) error {
	state, err := p.snapshot()
	if state == nil || err != nil {
		return err
	}
	defer state.Close()
	// The struct hides a WriteTo of the state, which could write parts of any size.
	_, err = io.CopyBuffer(stateWriter{w}, struct{ io.Reader }{state}, make([]byte, partSize))
	return err
}

// stateWriter writes each part of the state as a frame.
type stateWriter struct{ to io.Writer }

// Write implements io.Writer.
func (s stateWriter) Write(part []byte) (int, error) {
	if err := writeFrame(s.to, frameState, part); err != nil {
		return 0, err
	}
	return len(part), nil
}

var _ point = (*file)(nil)

// file is a saved file that is read from the beginning to the end. Its checksum has been compared.
type file struct {
	head   Head
	sum    string // in hex
	closer io.Closer
	z      *zstd.Decoder
	r      *bufio.Reader
	kind   byte // of the frame that comes next
	data   []byte
}

// checkSum compares the checksum of a saved file. It returns the checksum in hex, and the bytes that it covers.
func checkSum(f io.ReaderAt, size int64) (string, io.Reader, error) {
	if size < int64(len(fileMagic))+4+sha256.Size {
		return "", nil, errFile
	}
	sum, want := sha256.New(), make([]byte, sha256.Size)
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, size-sha256.Size)); err != nil {
		return "", nil, err
	}
	if _, err := f.ReadAt(want, size-sha256.Size); err != nil {
		return "", nil, err
	}
	if !bytes.Equal(sum.Sum(nil), want) {
		return "", nil, fmt.Errorf("%w: the checksum does not match", errFile)
	}
	return hex.EncodeToString(want), io.NewSectionReader(f, 0, size-sha256.Size), nil
}

// readFile compares the checksum of a saved file and reads its head.
func readFile(f io.ReaderAt, size int64, keys backupkey.Keys) (*file, error) {
	begin := beginOf(f)
	if isBolt(begin) {
		return nil, errBolt
	}
	sum, r, err := checkSum(f, size)
	if err != nil {
		return nil, err
	}
	if isFromEtcdctl(begin) {
		if r, err = convert(f, size); err != nil {
			return nil, fmt.Errorf("%w: %w", errFile, err)
		}
	}
	r, encrypted, err := openFrames(r, keys)
	if IsKeyError(err) {
		return nil, fmt.Errorf("its checksum is right, but %w", err)
	}
	if err != nil {
		return nil, err
	}
	p := &file{sum: sum}
	err = p.begin(r)
	p.head.Encrypted = encrypted
	return p, err
}

// openFrames returns the zstd stream of a saved file, and for which key it was encrypted.
func openFrames(r io.Reader, keys backupkey.Keys) (frames io.Reader, encrypted string, err error) {
	if isEncrypted, err := checkBegin(r, fileMagic); err != nil || !isEncrypted {
		return r, "", err
	}
	c, err := readCover(r)
	if err != nil {
		return nil, "", err
	}
	frames, err = c.decrypt(r, keys)
	return frames, c.Label.Name, err
}

// readHead reads the head of a saved file, and needs no key.
func readHead(r io.Reader) (Head, error) {
	encrypted, err := checkBegin(r, fileMagic)
	if err != nil {
		return Head{}, err
	}
	if encrypted {
		c, err := readCover(r)
		return c.Head, err
	}
	p := new(file)
	if err := p.begin(r); err != nil {
		return Head{}, err
	}
	p.z.Close()
	p.head.Encrypted = ""
	return p.head, nil
}

func (p *file) begin(r io.Reader) (err error) {
	if p.z, err = zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow)); err != nil {
		return err
	}
	p.r = bufio.NewReaderSize(p.z, 64<<10)
	if err = p.next(); err == nil && p.kind != frameHead {
		err = errFile
	}
	if err == nil {
		err = json.Unmarshal(p.data, &p.head)
	}
	if err == nil {
		err = p.next()
	}
	if err != nil {
		p.z.Close()
	}
	if err != nil && !errors.Is(err, errFile) {
		return fmt.Errorf("%w: %w", errFile, err)
	}
	return err
}

// next reads a frame. Its buffer grows with what has come.
func (p *file) next() error {
	var head [5]byte
	if _, err := io.ReadFull(p.r, head[:]); err != nil {
		return fmt.Errorf("%w: %w", errFile, err)
	}
	length := binary.BigEndian.Uint32(head[1:])
	if length > maxFrame {
		return fmt.Errorf("%w: a frame of %d bytes", errFile, length)
	}
	var data bytes.Buffer
	if _, err := io.CopyN(&data, p.r, int64(length)); err != nil {
		return fmt.Errorf("%w: %w", errFile, err)
	}
	p.kind, p.data = head[0], data.Bytes()
	return nil
}

func (p *file) about() Head { return p.head }

func (p *file) snapshot() (io.ReadCloser, error) {
	if p.head.Index == 0 {
		return nil, nil
	}
	return io.NopCloser(stateReader{p}), nil
}

// stateReader reads the frames of the state, and stops before the next one.
type stateReader struct{ *file }

// Read implements io.Reader.
func (s stateReader) Read(b []byte) (int, error) {
	for len(s.data) == 0 && s.kind == frameState {
		if err := s.next(); err != nil {
			return 0, err
		}
	}
	if s.kind != frameState {
		return 0, io.EOF
	}
	n := copy(b, s.data)
	s.data = s.data[n:]
	return n, nil
}

func (p *file) entries() iter.Seq2[disk.Stored, error] {
	return func(yield func(disk.Stored, error) bool) {
		for p.kind != frameEnd {
			s, err := disk.Stored{}, errFile
			if p.kind == frameEntry {
				if s, err = disk.DecodeStored(p.data); err != nil {
					err = fmt.Errorf("%w: %w", errFile, err)
				}
			}
			if err == nil {
				err = p.next()
			}
			if !yield(s, err) || err != nil {
				return
			}
		}
	}
}

// Close lets go of the file.
func (p *file) Close() error {
	p.z.Close()
	return p.closer.Close()
}
