package disk

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"

	"github.com/hashicorp/raft-wal/segment"
)

// A log file as raft-wal writes it is a header and then batches. A batch is what one fdatasync makes durable: frames of
// entries, perhaps a frame with the file's index, and a commit frame with the checksum of everything since the batch before.
// The checksum of the first batch covers the header too.
//
//	frame   kind, 1 byte: 1 entry, 2 index, 3 commit; 3 bytes of 0; 4 bytes, little endian: the length, or the checksum of a
//	        commit; data; zeros up to a multiple of 8
const (
	fileHeaderSize  = 32
	frameHeaderSize = 8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// readFrame reads the frame at pos: its kind, where it ends, and the checksum of a commit. Kind 0 means no frame.
func readFrame(data []byte, pos int) (kind byte, end int, checksum uint32) {
	if pos+frameHeaderSize > len(data) || data[pos+1]|data[pos+2]|data[pos+3] != 0 {
		return 0, pos, 0
	}
	value := binary.LittleEndian.Uint32(data[pos+4:])
	switch kind = data[pos]; kind {
	case segment.FrameEntry, segment.FrameIndex:
		end = pos + frameHeaderSize + (int(value)+7)&^7
		if end > len(data) {
			return 0, pos, 0
		}
		return kind, end, 0
	case segment.FrameCommit:
		return kind, pos + frameHeaderSize, value
	}
	return 0, pos, 0
}

// fileBatch is a batch of a log file: data[start:end]. The frame with the file's index is at index, 0 for none.
type fileBatch struct{ entries, start, index, end int }

// readBatch reads the batch whose checksum covers the data from start on, and whose first frame is at pos. ok is false when
// the batch is incomplete or its checksum is wrong.
func readBatch(data []byte, start, pos int) (b fileBatch, ok bool) {
	for b.start = start; ; pos = b.end {
		kind, end, checksum := readFrame(data, pos)
		b.end = end
		switch kind {
		case segment.FrameEntry:
			b.entries++
		case segment.FrameIndex:
			b.index = pos
		case segment.FrameCommit:
			return b, crc32.Checksum(data[start:pos], castagnoli) == checksum
		default:
			return b, false
		}
	}
}

// readBatches reads up to the first batch that is not valid. It gives the last valid one, and the number of entries up to
// its end.
func readBatches(data []byte) (last fileBatch, entries int) {
	for start, pos := 0, fileHeaderSize; ; start, pos = last.end, last.end {
		b, ok := readBatch(data, start, pos)
		if !ok {
			return last, entries
		}
		last, entries = b, entries+b.entries
	}
}

// hasBatchAfter reports whether a valid batch begins anywhere after end. If so, the data between was damaged later and is
// not an unfinished write: raft-wal writes a batch only when the one before is durable.
//
// A batch begins behind a commit frame. So hasBatchAfter looks behind every commit frame that follows, and behind the first
// frame that cannot be read, which may have been one.
func hasBatchAfter(data []byte, end int) bool {
	unreadable, _ := readBatch(data, end, max(end, fileHeaderSize))
	if isBatch(data, unreadable.end+frameHeaderSize) {
		return true
	}
	for pos, used := end, len(trimZeros(data)); pos < used; pos += frameHeaderSize {
		if kind, next, _ := readFrame(data, pos); kind == segment.FrameCommit && isBatch(data, next) {
			return true
		}
	}
	return false
}

// isBatch reports whether a valid batch begins at pos. A commit frame alone is none: eight bytes in the data of an entry can
// look like it.
func isBatch(data []byte, pos int) bool {
	b, ok := readBatch(data, pos, pos)
	return ok && b.end > pos+frameHeaderSize
}

// trimZeros returns data without the zeros at its end. It compares whole blocks, because most of a new log file is zeros.
func trimZeros(data []byte) []byte {
	var zeros [4096]byte
	for bytes.HasSuffix(data, zeros[:]) {
		data = data[:len(data)-len(zeros)]
	}
	return bytes.TrimRight(data, "\x00")
}
