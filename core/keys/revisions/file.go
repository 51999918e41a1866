package revisions

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
)

const (
	folderName = "revisions" // in the data folder
	fileStart  = "GREV\x01"  // the magic and the version
	nameFormat = "%016x-%016x-%08x"

	contextSize = 61              // the part of a header that encryption authenticates
	keyAt       = contextSize + 4 // after the checksum of the content
	maxHeader   = keyAt + blockfiles.KeyOverhead + blockfiles.MaxKey
)

// header describes a block; see the package comment.
type header struct {
	root                int64
	after, last         position
	firstZxid, lastZxid int64
}

func (h *header) numbers() [7]*int64 {
	return [...]*int64{&h.root, &h.after.revision, &h.after.part, &h.last.revision, &h.last.part, &h.firstZxid, &h.lastZxid}
}

// name returns that of the file. It reads only fields that never change.
func (h *header) name() string {
	return fmt.Sprintf(nameFormat, uint64(h.root), h.after.revision, h.after.part)
}

// parseName returns the part of a header that the name of a file has.
func parseName(name string) (h header, ok bool) {
	var root uint64
	_, err := fmt.Sscanf(name, nameFormat, &root, &h.after.revision, &h.after.part)
	h.root = int64(root)
	return h, err == nil && h.name() == name
}

// buffers holds the memory that seal reuses.
type buffers struct{ compressed, stored []byte }

// seal returns the bytes of a block's file. It uses the memory of room, which it may grow.
func seal(h header, content []byte, cipher disk.Cipher, room *buffers) (_ []byte, err error) {
	b := append(room.stored[:0], fileStart...)
	for _, n := range h.numbers() {
		b = binary.BigEndian.AppendUint64(b, uint64(*n))
	}
	room.compressed, err = blockfiles.Compress(room.compressed, content)
	if err != nil {
		return nil, err
	}
	sealed, checksum, err := blockfiles.Seal(room.compressed, b, cipher)
	if err != nil {
		return nil, err
	}
	b, err = blockfiles.EndHeader(binary.BigEndian.AppendUint32(b, checksum), blockfiles.KeyOf(cipher))
	if err != nil {
		return nil, err
	}
	room.stored = append(b, sealed...)
	return room.stored, nil
}

var errBlank = errors.New("it is empty, or begins with zeros")

// parseHeader reads the start of a file. It returns the id of its key, and what follows the header.
func parseHeader(b []byte) (h header, key string, content []byte, err error) {
	if len(bytes.Trim(b[:min(len(b), keyAt+1)], "\x00")) == 0 {
		return h, "", nil, errBlank
	}
	key, size, err := blockfiles.ParseHeaderEnd(b, keyAt)
	if err != nil {
		return h, "", nil, err
	}
	if !bytes.HasPrefix(b, []byte(fileStart)) {
		return h, "", nil, blockfiles.ErrChecksum
	}
	for i, n := range h.numbers() {
		*n = int64(binary.BigEndian.Uint64(b[len(fileStart)+8*i:]))
	}
	return h, key, b[size:], nil
}

// unseal checks the bytes of a file, and returns its block.
func unseal(b []byte, cipher disk.Cipher) (header, *page, error) {
	h, key, content, err := parseHeader(b)
	if err == nil {
		content, err = blockfiles.Unseal(content, binary.BigEndian.Uint32(b[contextSize:]), key, b[:contextSize], cipher)
	}
	if err == nil {
		content, err = blockfiles.Decompress(content)
	}
	if err != nil {
		return h, nil, err
	}
	p, err := newPage(content, h.after)
	return h, p, err
}

var errOtherBlock = errors.New("it has other revisions than it should")

// readFile returns the block in the file that a header names. It may end later than the header says.
func readFile(dir string, want header, cipher disk.Cipher) (header, *page, error) {
	path := filepath.Join(dir, want.name())
	stored, err := os.ReadFile(path)
	if err != nil {
		return want, nil, blockfiles.ReadError(path, 0, err)
	}
	h, p, err := unseal(stored, cipher)
	if err == nil && (h.name() != want.name() || h.last.before(want.last)) {
		err = errOtherBlock
	}
	if err != nil {
		return h, nil, blockfiles.Damaged(path, 0, err)
	}
	return h, p, nil
}

// readHeader returns the header of a file, the id of its key, and its size.
func readHeader(path string) (h header, key string, size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return h, "", 0, blockfiles.ReadError(path, 0, err)
	}
	defer f.Close()
	b := make([]byte, maxHeader)
	n, err := f.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return h, "", 0, blockfiles.ReadError(path, 0, err)
	}
	if h, key, _, err = parseHeader(b[:n]); err == nil && h.name() != filepath.Base(path) {
		err = errOtherBlock
	}
	if err != nil {
		return h, "", 0, blockfiles.Damaged(path, 0, err)
	}
	size, err = f.Seek(0, io.SeekEnd)
	return h, key, size, err
}

// writeFile stores a file under its name only when it is complete. It syncs one that replaces another, which may be durable.
func writeFile(path string, stored []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path+blockfiles.Unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(stored)
	if _, absent := os.Stat(path); err == nil && absent == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // or the next start does
	}
	return err
}
