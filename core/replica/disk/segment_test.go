package disk

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/hashicorp/raft-wal/segment"
)

// twoBatches makes a log file with two batches of one entry each.
func twoBatches() []byte {
	data := make([]byte, fileHeaderSize)
	for _, start := range []int{0, fileHeaderSize + 24} { // the checksum of the first batch covers the header
		data = append(data, segment.FrameEntry, 0, 0, 0, 5, 0, 0, 0, 'e', 'n', 't', 'r', 'y', 0, 0, 0)
		checksum := crc32.Checksum(data[start:], castagnoli)
		data = binary.LittleEndian.AppendUint32(append(data, segment.FrameCommit, 0, 0, 0), checksum)
	}
	return data
}

func TestReadBatches(t *testing.T) {
	data := twoBatches()
	if last, entries := readBatches(data); entries != 2 || last.end != len(data) || nextBatch(data, last.end) > 0 {
		t.Errorf("%d entries up to byte %d, want 2 up to byte %d and no batch after them", entries, last.end, len(data))
	}
	data[fileHeaderSize+frameHeaderSize]++
	if last, entries := readBatches(data); entries != 0 || last.end != 0 || nextBatch(data, 0) == 0 {
		t.Errorf("damaged first entry: %d entries up to byte %d, want none and a batch after them", entries, last.end)
	}
}

// The client wrote numbers that look like two commit frames, and a crash cut the append off behind them. That is an
// unfinished write and not damage before a valid batch.
func TestDataThatLooksLikeCommitsIsNoBatch(t *testing.T) {
	commit := []byte{segment.FrameCommit, 0, 0, 0, 0, 0, 0, 0} // the checksum of no data is 0
	data := append(twoBatches(), segment.FrameEntry, 0, 0, 0, 64, 0, 0, 0)
	data = append(append(append(data, commit...), commit...), make([]byte, 64)...)
	last, entries := readBatches(data)
	if entries != 2 || nextBatch(data, last.end) > 0 {
		t.Errorf("%d entries, and the numbers count as a batch, want 2 entries and no batch", entries)
	}
}

func FuzzReadBatches(f *testing.F) {
	f.Add(twoBatches())
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		last, entries := readBatches(data)
		if last.end > len(data) || last.start > last.end || entries > len(data)/frameHeaderSize {
			t.Errorf("%d bytes: %+v, %d entries", len(data), last, entries)
		}
		for e := range intactEntries(data, 1) {
			if len(e.Data) > len(data) {
				t.Errorf("an entry of %d bytes in %d", len(e.Data), len(data))
			}
		}
	})
}

func TestTrimZerosKeepsTheLastUsedByte(t *testing.T) {
	const size = 3*4096 + 5
	for _, used := range []int{0, 1, 5, 6, size - 4097, size - 4096, size - 4095, size} {
		data := make([]byte, size)
		if used > 0 {
			data[used-1] = 1
		}
		if got := len(trimZeros(data)); got != used {
			t.Errorf("%d bytes are left, want %d", got, used)
		}
	}
}
