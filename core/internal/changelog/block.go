package changelog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"syscall"
	"weak"

	"github.com/klauspost/compress/s2"

	"github.com/grove-coordination/grove/core/replica/disk"
)

const (
	headerSize  = 61
	contextSize = 49 // the part of a header that encryption authenticates
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// header describes a block; see the package comment.
type header struct {
	after, last           position
	time                  int64
	size                  int64
	transactions, changes uint32
	kinds                 uint8
	length, checksum      uint32 // of the stored content
}

func (h *header) appendTo(b []byte) []byte {
	start := len(b)
	for _, n := range [...]int64{h.after.zxid, h.last.zxid, h.time, h.size} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	for _, n := range [...]uint32{h.after.fingerprint, h.last.fingerprint, h.transactions, h.changes} {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(append(b, h.kinds), h.length), h.checksum)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

// parseHeader reads a header, and reports whether its checksum is right.
func parseHeader(b []byte) (h header, ok bool) {
	long := func(at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }
	short := func(at int) uint32 { return binary.BigEndian.Uint32(b[at:]) }
	return header{
		after: position{long(0), short(32)}, last: position{long(8), short(36)}, time: long(16), size: long(24),
		transactions: short(40), changes: short(44), kinds: b[48], length: short(49), checksum: short(53),
	}, short(57) == crc32.Checksum(b[:57], castagnoli)
}

// seal returns the stored form of a block with compressed content, and completes its header. It may use the memory of room.
func seal(room []byte, h *header, compressed []byte, cipher disk.Cipher) (stored []byte, err error) {
	if keyOf(cipher) != "" {
		if compressed, err = cipher.Encrypt(compressed, h.appendTo(nil)[:contextSize]); err != nil {
			return nil, err
		}
	}
	h.length, h.checksum = uint32(len(compressed)), crc32.Checksum(compressed, castagnoli)
	return append(h.appendTo(room[:0]), compressed...), nil
}

// keyOf returns the id of the key with which a cipher encrypts, or "".
func keyOf(cipher disk.Cipher) string {
	if cipher == nil {
		return ""
	}
	return cipher.KeyID()
}

// block says where a block is.
type block struct {
	header
	file   *file
	offset int64
	before amount // of the blocks before it, from an arbitrary start

	page weak.Pointer[Page] // readers share it until a garbage collection finds it unused; Log.mu guards it
}

// end returns the offset after the block.
func (b *block) end() int64 { return b.offset + headerSize + int64(b.length) }

// damageError names a damaged file and the place in it.
type damageError struct{ error }

// Unwrap returns the cause.
func (e damageError) Unwrap() error { return e.error }

// Is reports whether the target is disk.ErrDamaged.
func (damageError) Is(target error) bool { return target == disk.ErrDamaged }

func damaged(path string, offset int64, cause error) error {
	return damageError{fmt.Errorf("%s cannot be read from byte %d on: %w", path, offset, cause)}
}

var errChecksum = errors.New("a checksum is wrong")

// readError returns damage if the error of a read means that data is gone. A lack of rights or descriptors does not.
func readError(path string, offset int64, err error) error {
	if errors.Is(err, io.EOF) {
		return damaged(path, offset, io.ErrUnexpectedEOF)
	}
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.EIO) {
		return damaged(path, offset, err)
	}
	return err
}

// readStored reads the header and the content of the block, and compares their checksums.
func (b *block) readStored() ([]byte, error) {
	f, err := os.Open(b.file.path)
	if err != nil {
		return nil, readError(b.file.path, b.offset, err)
	}
	defer f.Close()
	stored := make([]byte, b.end()-b.offset)
	if _, err := f.ReadAt(stored, b.offset); err != nil {
		return nil, readError(b.file.path, b.offset, err)
	}
	if h, ok := parseHeader(stored); !ok || h != b.header || crc32.Checksum(stored[headerSize:], castagnoli) != h.checksum {
		return nil, damaged(b.file.path, b.offset, errChecksum)
	}
	return stored, nil
}

// readCompressed reads, checks and decrypts the content of the block.
func (b *block) readCompressed(cipher disk.Cipher) ([]byte, error) {
	stored, err := b.readStored()
	if err != nil {
		return nil, err
	}
	content := stored[headerSize:]
	if b.file.key != "" {
		if content, err = cipher.Decrypt(content, stored[:contextSize]); err != nil {
			return nil, damaged(b.file.path, b.offset, err)
		}
	}
	return content, nil
}

// read returns the transactions of the block.
func (b *block) read(cipher disk.Cipher) (page *Page, err error) {
	content, err := b.readCompressed(cipher)
	if err != nil {
		return nil, err
	}
	if content, err = s2.Decode(nil, content); err == nil {
		page, err = decode(&b.header, content)
	}
	if err != nil {
		return nil, damaged(b.file.path, b.offset, err)
	}
	return page, nil
}
