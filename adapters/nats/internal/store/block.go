package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"os"
	"path/filepath"
)

// A block is a row of records. Numbers are little-endian:
//
//	length (4), sequence (8), time (8), length of the subject (2), subject, [length of the headers (4), headers,] body, checksum (8)
//
// The highest bit of the length says whether there are headers. The checksum does not cover the lengths.
const (
	headBytes  = 22
	sumBytes   = 8
	hasHeaders = 1 << 31
)

// block is a file with messages of a stream, or entries of a raft log.
type block struct {
	asset  asset
	dir    string
	number int
}

func (b block) file() string { return filepath.Join(b.dir, fmt.Sprint(b.number, ".blk")) }

func (b block) key() storedKey {
	return storedKey{filepath.Join(b.dir, fmt.Sprint(b.number, ".key")), fmt.Sprintf("%s%s:%d", b.asset.owner, b.asset.name, b.number)}
}

// scan is the result of checking a block.
type scan struct {
	size, good int  // the bytes of the file, and those before the first bad record
	badKey     bool // the file of its key is damaged
	torn       bool // the bad part looks like a write that has not ended
}

func (s scan) ok() bool { return s.good == s.size && !s.badKey }

// scan reads a block and checks its records.
func (b block) scan(keys Keys) (scan, error) {
	content, err := os.ReadFile(b.file())
	if err != nil {
		return scan{}, err
	}
	s := scan{size: len(content)}
	key, err := keys.read(b.key())
	if errors.Is(err, errUnreadable) {
		s.badKey, s.torn = true, !b.key().isWritten()
		return s, nil
	}
	if err != nil {
		return scan{}, err
	}
	endsWithZeros := isZero(content[max(0, len(content)-sumBytes):])
	key.xor(content)
	h := newHash(fmt.Sprintf("%s-%d", b.asset.name, b.number))
	for s.good < s.size && isRecord(content[s.good:], claimedLength(content[s.good:]), h) {
		s.good += claimedLength(content[s.good:])
	}
	switch rest := content[s.good:]; {
	case len(rest) == 0:
	case s.good == 0 && key.seed == nil && exists(b.asset.key().file): // its key has not reached the disk
		s.torn = true
	case endsWithZeros || claimedLength(rest) > len(rest):
		s.torn = !isRecord(rest, len(rest), h) && !hasLaterRecord(rest, h)
	}
	return s, nil
}

// claimedLength returns the length that the record at the start of b says it has.
func claimedLength(b []byte) int {
	if len(b) < headBytes {
		return headBytes
	}
	return int(binary.LittleEndian.Uint32(b) &^ hasHeaders)
}

// isRecord reports whether the first length bytes of b are an intact record.
func isRecord(b []byte, length int, h hash.Hash) bool {
	if length < headBytes+sumBytes || length > len(b) {
		return false
	}
	content, subject := b[headBytes:length-sumBytes], int(binary.LittleEndian.Uint16(b[20:]))
	if subject > len(content) {
		return false
	}
	rest := content[subject:]
	if binary.LittleEndian.Uint32(b)&hasHeaders != 0 {
		if len(rest) < 4 || !areHeaders(rest[4:], int(binary.LittleEndian.Uint32(rest))) {
			return false
		}
		rest = rest[4:]
	}
	h.Reset()
	h.Write(b[4:20])
	h.Write(content[:subject])
	h.Write(rest)
	var sum [sumBytes]byte
	return bytes.Equal(h.Sum(sum[:0]), b[length-sumBytes:length])
}

// areHeaders reports whether the headers at the start of b have this length. They end with their first empty line.
func areHeaders(b []byte, length int) bool {
	const end = "\r\n\r\n"
	at := bytes.Index(b, []byte(end))
	return at >= 0 && at+len(end) == length
}

// hasLaterRecord reports whether an intact record begins somewhere after the start of b.
func hasLaterRecord(b []byte, h hash.Hash) bool {
	const maxTries = 1000 // bounds the time for data that resemble records
	for at, tries := 1, 0; at+headBytes <= len(b) && tries < maxTries; at++ {
		const timeAfter1988 = 0x08 // the highest byte of a record's time
		if length := claimedLength(b[at:]); length >= headBytes && length <= len(b)-at && b[at+19] >= timeAfter1988 {
			if tries++; isRecord(b[at:], length, h) {
				return true
			}
		}
	}
	return false
}

// remove deletes a block and its key.
func (b block) remove() error {
	return errors.Join(unlessMissing(os.Remove(b.file())), unlessMissing(os.Remove(b.key().file)))
}

// cut shortens a block to its first bytes.
func (b block) cut(size int) error {
	if size == 0 {
		return b.remove()
	}
	return os.Truncate(b.file(), int64(size))
}
