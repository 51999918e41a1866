package disk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"iter"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"

	"github.com/grove-coordination/grove/core/base/varint"
	"github.com/grove-coordination/grove/core/replica/internal/entrysum"
)

// A log file as raft-wal writes it is a header and then batches. A batch is what one fdatasync makes durable: frames of
// entries, perhaps a frame with the file's index, and a commit frame with the checksum of everything since the batch
// before. The checksum of the first batch covers the header too.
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

// nextBatch returns where the first valid batch after end begins; 0 if there is none. If there is one, the data between was
// damaged later and is not an unfinished write: raft-wal writes a batch only when the one before is durable.
//
// A batch begins behind a commit frame. So nextBatch looks behind the first frame that cannot be read, which may have been
// one, and behind every commit frame that follows.
func nextBatch(data []byte, end int) int {
	unreadable, _ := readBatch(data, end, max(end, fileHeaderSize))
	for pos, used := end, len(trimZeros(data)); pos < used; pos += frameHeaderSize {
		if kind, _, _ := readFrame(data, pos); (kind == segment.FrameCommit || pos == unreadable.end) && isBatch(data, pos+frameHeaderSize) {
			return pos + frameHeaderSize
		}
	}
	return 0
}

// intactEntries returns the entries of a log file that are as they were written, by ascending index from first on: those in
// valid batches, and between these batches those whose own checksum is right. The second value says which of the two it is.
// The entries share the data.
func intactEntries(data []byte, first uint64) iter.Seq2[*raft.Log, bool] {
	return func(yield func(e *raft.Log, inBatch bool) bool) {
		for start, pos := 0, fileHeaderSize; pos < len(data); start = pos {
			b, valid := readBatch(data, start, pos)
			if !valid {
				b.end = cmp.Or(nextBatch(data, start), len(data))
			}
			for pos < b.end {
				e, end := entryAt(data, pos)
				if e == nil || e.Index < first || !valid && !entrysum.Is(e, entrysum.Plain) && !entrysum.Is(e, entrysum.Encrypted) {
					pos += frameHeaderSize
					if valid {
						pos = end
					}
					continue
				}
				if first, pos = e.Index+1, end; !yield(e, valid) {
					return
				}
			}
		}
	}
}

// entryAt returns the entry in the frame at pos, or nil if there is none, and the end of the frame.
func entryAt(data []byte, pos int) (*raft.Log, int) {
	kind, end, _ := readFrame(data, pos)
	if kind != segment.FrameEntry {
		return nil, end
	}
	return decodeEntry(data[pos+frameHeaderSize:][:binary.LittleEndian.Uint32(data[pos+4:])]), end
}

// decodeEntry reads an entry as raft-wal's BinaryCodec writes it, without copying its data; nil if it makes no sense. The
// format is index, term, type, length of the data, data, length of the extensions, extensions, and the time. Numbers are
// uvarints.
func decodeEntry(b []byte) *raft.Log {
	r := varint.NewReader(b)
	field := func() []byte {
		if value := r.Bytes(); len(value) > 0 {
			return value
		}
		return nil
	}
	e := &raft.Log{Index: r.Uvarint(), Term: r.Uvarint(), Type: raft.LogType(r.Uvarint()), Data: field(), Extensions: field()}
	if r.Err() != nil || e.AppendedAt.UnmarshalBinary(r.Rest()) != nil {
		return nil
	}
	return e
}

// isBatch reports whether a valid batch begins at pos. A commit frame alone is none: eight bytes in the data of an entry
// can look like it.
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
