package revisions

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/klauspost/compress/s2"

	"github.com/grove-coordination/grove/core/replica/disk"
)

const (
	folder     = "revisions" // in the data folder
	fileStart  = "GREV\x01"  // the magic and the version
	unfinished = ".new"      // ends the name of a file that is being written
	nameFormat = "%016x-%016x-%08x"

	contextSize = 61 // the part of a header that encryption authenticates
	maxHeader   = contextSize + 5 + 255 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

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

// keyOf returns the id of the key with which a cipher encrypts, or "".
func keyOf(cipher disk.Cipher) string {
	if cipher == nil {
		return ""
	}
	return cipher.KeyID()
}

// seal returns the bytes of a block's file. It compresses into room, which it may grow.
func seal(h header, content []byte, cipher disk.Cipher, room *[]byte) (_ []byte, err error) {
	b, key := []byte(fileStart), keyOf(cipher)
	for _, n := range h.numbers() {
		b = binary.BigEndian.AppendUint64(b, uint64(*n))
	}
	//lint:ignore SA1019 the change log has the same compression, and nats-server needs the package anyway
	*room = s2.Encode((*room)[:cap(*room)], content)
	if content = *room; key != "" {
		if content, err = cipher.Encrypt(content, b); err != nil {
			return nil, err
		}
	}
	b = append(append(binary.BigEndian.AppendUint32(b, crc32.Checksum(content, castagnoli)), byte(len(key))), key...)
	return append(binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli)), content...), nil
}

var (
	errChecksum = errors.New("a checksum is wrong")
	errBlank    = errors.New("it is empty, or begins with zeros")
)

// parseHeader reads the start of a file. It returns the id of its key, and what follows the header.
func parseHeader(b []byte) (h header, key string, content []byte, err error) {
	const keyAt = contextSize + 5
	if len(bytes.Trim(b[:min(len(b), keyAt)], "\x00")) == 0 {
		return h, "", nil, errBlank
	}
	if len(b) < keyAt || len(b) < keyAt+int(b[keyAt-1])+4 {
		return h, "", nil, io.ErrUnexpectedEOF
	}
	end := keyAt + int(b[keyAt-1])
	if !bytes.HasPrefix(b, []byte(fileStart)) || binary.BigEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return h, "", nil, errChecksum
	}
	for i, n := range h.numbers() {
		*n = int64(binary.BigEndian.Uint64(b[len(fileStart)+8*i:]))
	}
	return h, string(b[keyAt:end]), b[end+4:], nil
}

var errNoKey = errors.New("its key is not known")

// unseal checks the bytes of a file, and returns its block.
func unseal(b []byte, cipher disk.Cipher) (header, *page, error) {
	h, key, content, err := parseHeader(b)
	switch {
	case err != nil:
	case binary.BigEndian.Uint32(b[contextSize:]) != crc32.Checksum(content, castagnoli):
		err = errChecksum
	case key == "":
	case cipher == nil || !cipher.HasKey(key):
		err = errNoKey
	default:
		content, err = cipher.Decrypt(content, b[:contextSize])
	}
	if err == nil {
		content, err = s2.Decode(nil, content)
	}
	if err != nil {
		return h, nil, err
	}
	p, err := newPage(content, h.after)
	return h, p, err
}

// damageError names a damaged file.
type damageError struct{ error }

// Unwrap returns the cause.
func (e damageError) Unwrap() error { return e.error }

// Is reports whether the target is disk.ErrDamaged.
func (damageError) Is(target error) bool { return target == disk.ErrDamaged }

func damaged(path string, cause error) error {
	return damageError{fmt.Errorf("%s cannot be read: %w", path, cause)}
}

// readError returns damage if the error of a read means that data is gone. A lack of rights or descriptors does not.
func readError(path string, err error) error {
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.EIO) {
		return damaged(path, err)
	}
	return err
}

var errOtherBlock = errors.New("it has other revisions than it should")

// readFile returns the block in the file that a header names. It may end later than the header says.
func readFile(dir string, want header, cipher disk.Cipher) (header, *page, error) {
	path := filepath.Join(dir, want.name())
	stored, err := os.ReadFile(path)
	if err != nil {
		return want, nil, readError(path, err)
	}
	h, p, err := unseal(stored, cipher)
	if err == nil && (h.name() != want.name() || h.last.before(want.last)) {
		err = errOtherBlock
	}
	if err != nil {
		return h, nil, damaged(path, err)
	}
	return h, p, nil
}

// readHeader returns the header of a file, the id of its key, and its size.
func readHeader(path string) (h header, key string, size int64, err error) {
	f, err := os.Open(path)
	if err != nil {
		return h, "", 0, readError(path, err)
	}
	defer f.Close()
	b := make([]byte, maxHeader)
	n, err := f.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return h, "", 0, readError(path, err)
	}
	if h, key, _, err = parseHeader(b[:n]); err == nil && h.name() != filepath.Base(path) {
		err = errOtherBlock
	}
	if err != nil {
		return h, "", 0, damaged(path, err)
	}
	size, err = f.Seek(0, io.SeekEnd)
	return h, key, size, err
}

// writeFile stores a file under its name only when it is complete. It syncs one that replaces another, which may be durable.
func writeFile(path string, stored []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(path+unfinished, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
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
