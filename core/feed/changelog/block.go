package changelog

import (
	"encoding/binary"
	"errors"
	"os"
	"weak"

	"github.com/grove-coordination/grove/core/base/bulk"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
)

const (
	headerSize  = 61
	contextSize = 49 // the part of a header that encryption authenticates
)

// header describes a block; see the package comment.
type header struct {
	after, last           position
	time                  int64
	size                  int64
	transactions, changes uint32 // each takes a byte of the content, which blockfiles.Compress limits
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
	return binary.BigEndian.AppendUint32(b, blockfiles.Checksum(b[start:]))
}

// parseHeader reads a header, and reports whether its checksum is right.
func parseHeader(b []byte) (h header, ok bool) {
	long := func(at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }
	short := func(at int) uint32 { return binary.BigEndian.Uint32(b[at:]) }
	return header{
		after: position{long(0), short(32)}, last: position{long(8), short(36)}, time: long(16), size: long(24),
		transactions: short(40), changes: short(44), kinds: b[48], length: short(49), checksum: short(53),
	}, short(57) == blockfiles.Checksum(b[:57])
}

// seal returns the stored form of a block with compressed content, and completes its header. It may use the memory of room.
func seal(room []byte, h *header, compressed []byte, cipher disk.Cipher) (stored []byte, err error) {
	room = h.appendTo(room[:0])
	sealed, checksum, err := blockfiles.Seal(compressed, room[:contextSize], cipher)
	if err != nil {
		return nil, err
	}
	h.length, h.checksum = uint32(len(sealed)), checksum
	return bulk.Append(h.appendTo(room[:0]), sealed), nil
}

// block says where a block is.
type block struct {
	header
	file   *file
	offset int64
	before amount // of the blocks before it, from an arbitrary start

	page    weak.Pointer[Page] // readers share it until a garbage collection finds it unused; Log.mu guards it
	loading chan struct{}      // see Log.turnAt
	paths   *pathSummary       // nil until this process has written or read the block; Log.mu guards it
}

// end returns the offset after the block.
func (b *block) end() int64 { return b.offset + headerSize + int64(b.length) }

// readCompressed reads, checks and decrypts the content of the block.
func (b *block) readCompressed(cipher disk.Cipher) ([]byte, error) {
	f, err := os.Open(b.file.path)
	if err != nil {
		return nil, blockfiles.ReadError(b.file.path, b.offset, err)
	}
	defer f.Close()
	stored := make([]byte, b.end()-b.offset)
	if _, err := f.ReadAt(stored, b.offset); err != nil {
		return nil, blockfiles.ReadError(b.file.path, b.offset, err)
	}
	if h, ok := parseHeader(stored); !ok || h != b.header {
		return nil, blockfiles.Damaged(b.file.path, b.offset, blockfiles.ErrChecksum)
	}
	compressed, err := blockfiles.Unseal(stored[headerSize:], b.checksum, b.file.key, stored[:contextSize], cipher)
	if err != nil {
		return nil, blockfiles.Damaged(b.file.path, b.offset, err)
	}
	return compressed, nil
}

var errTooLarge = errors.New("a block from below feature level 8 has more ACLs than the server has memory for")

// read returns the transactions of the block. The capacity is that of Config.
func (b *block) read(cipher disk.Cipher, capacity int64) (page *Page, err error) {
	compressed, err := b.readCompressed(cipher)
	if err != nil {
		return nil, err
	}
	length, _ := binary.Uvarint(compressed) // S2 begins with the length of the content
	if capacity > 0 && int64(length) > 2*b.size+max(capacity, 8*maxACLBytes) {
		return nil, blockfiles.Damaged(b.file.path, b.offset, errTooLarge)
	}
	content, err := blockfiles.Decompress(compressed)
	if err == nil {
		page, err = decode(&b.header, content)
	}
	if err != nil {
		return nil, blockfiles.Damaged(b.file.path, b.offset, err)
	}
	return page, nil
}

// missing returns the damage of two blocks that do not follow each other.
func missing(dir string, before, after *block) error {
	return blockfiles.Damagef("%s lacks the changes between the zxids %#x and %#x", dir, before.last.zxid, after.after.zxid)
}
