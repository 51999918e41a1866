package blockfiles

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"github.com/klauspost/compress/s2"

	"github.com/grove-coordination/grove/core/base/bulk"
	"github.com/grove-coordination/grove/core/replica/disk"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum returns the CRC-32C of some bytes.
func Checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// ExtendChecksum returns the CRC-32C of the bytes that have a sum, and of those that follow them.
func ExtendChecksum(sum uint32, more []byte) uint32 { return crc32.Update(sum, castagnoli, more) }

// KeyOf returns the id of the key with which a cipher encrypts, or "".
func KeyOf(cipher disk.Cipher) string {
	if cipher == nil {
		return ""
	}
	return cipher.KeyID()
}

// The header of a file ends with the length of its key's id in one byte, the id, and the checksum of all bytes before.
const (
	// MaxKey is the length of the longest id.
	MaxKey = math.MaxUint8
	// KeyOverhead is the size of that end without the id.
	KeyOverhead = 1 + 4
)

// EndHeader appends the id of a key and the checksum to the header of a file.
func EndHeader(header []byte, key string) ([]byte, error) {
	if len(key) > MaxKey {
		return nil, fmt.Errorf("the id of the data key has %d bytes, and a file can hold %d", len(key), MaxKey)
	}
	header = append(append(header, byte(len(key))), key...)
	return binary.BigEndian.AppendUint32(header, Checksum(header)), nil
}

// ParseHeaderEnd reads what EndHeader has appended to the first bytes of a file, of which there were at. It returns the size
// of the whole header, also with ErrChecksum.
func ParseHeaderEnd(file []byte, at int) (key string, size int, err error) {
	if len(file) <= at {
		return "", 0, io.ErrUnexpectedEOF
	}
	size = at + KeyOverhead + int(file[at])
	if len(file) < size {
		return "", 0, io.ErrUnexpectedEOF
	}
	checked := file[:size-4]
	if binary.BigEndian.Uint32(file[len(checked):]) != Checksum(checked) {
		return "", size, ErrChecksum
	}
	return string(checked[at+1:]), size, nil
}

// Compress returns the content of a block in the format of S2. It may use the memory of room.
func Compress(room, content []byte) ([]byte, error) {
	if s2.MaxEncodedLen(len(content)) < 0 {
		return nil, tooLarge(content)
	}
	room = bulk.Grow(room[:0], s2.MaxEncodedLen(len(content)))
	//lint:ignore SA1019 the files have this format, and nats-server needs the package anyway
	return s2.Encode(room[:cap(room)], content), nil
}

// Decompress returns the content that Compress has got.
func Decompress(compressed []byte) ([]byte, error) { return s2.Decode(nil, compressed) }

func tooLarge(content []byte) error {
	return fmt.Errorf("a block has %d bytes, and a file can hold less than 4 GiB of one", len(content))
}

// Seal encrypts compressed content, if the cipher has a key for that. It returns the stored form, whose length fits into 32
// bits, and its checksum. The context is the part of the block's header that encryption authenticates.
func Seal(compressed, context []byte, cipher disk.Cipher) (sealed []byte, checksum uint32, err error) {
	sealed = compressed
	if KeyOf(cipher) != "" {
		sealed, err = cipher.Encrypt(compressed, context)
		if err != nil {
			return nil, 0, err
		}
	}
	if uint64(len(sealed)) > math.MaxUint32 {
		return nil, 0, tooLarge(sealed)
	}
	return sealed, Checksum(sealed), nil
}

// Unseal checks what Seal has returned with a key, and returns the compressed content. It returns ErrNoKey only if the
// checksum is right.
func Unseal(sealed []byte, checksum uint32, key string, context []byte, cipher disk.Cipher) ([]byte, error) {
	switch {
	case Checksum(sealed) != checksum:
		return nil, ErrChecksum
	case key == "":
		return sealed, nil
	case cipher == nil || !cipher.HasKey(key):
		return nil, ErrNoKey
	}
	return cipher.Decrypt(sealed, context)
}
