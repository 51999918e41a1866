package feed

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"github.com/grove-coordination/grove/core/base/bulk"
	"github.com/grove-coordination/grove/sdk"
)

// The format, see the package comment.
const (
	magic           = "GFED"
	version         = 1
	versionEpochs   = 2 // and marks of private changes
	headerSize      = 24
	epochSize       = 16
	transactionSize = 28
	changeSize      = 21
	trailerSize     = 4

	private = 1 << 7 // in the byte of the kind
	counted = 1 << 6 // likewise
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// flushAt is how many bytes Save gathers before it writes.
const flushAt = 64 << 10

// Save writes the window in the format of the package comment. It fails if a length does not fit into its field.
func (w *Window) Save(out io.Writer) error {
	var sum uint32
	buf := appendHeader(nil, w)
	var room [1]sdk.Change
	for i := range w.kept.count {
		t := w.kept.at(i, room[:])
		if length := longest(&t); length > math.MaxInt32 {
			return fmt.Errorf("feed: save: zxid %#x has a field of length %d, and the limit is %d", t.Zxid, length, math.MaxInt32)
		}
		buf = appendTransaction(buf, &t, w.marked)
		if len(buf) < flushAt {
			continue
		}
		sum = crc32.Update(sum, castagnoli, buf)
		if _, err := out.Write(buf); err != nil {
			return fmt.Errorf("feed: save: %w", err)
		}
		buf = buf[:0]
	}
	sum = crc32.Update(sum, castagnoli, buf)
	buf = binary.BigEndian.AppendUint32(buf, sum)
	if _, err := out.Write(buf); err != nil {
		return fmt.Errorf("feed: save: %w", err)
	}
	return nil
}

// longest returns the largest of the lengths that the format stores for a transaction.
func longest(t *sdk.Transaction) int {
	length := len(t.Changes)
	for i := range t.Changes {
		c := &t.Changes[i]
		length = max(length, len(c.Path), len(c.Data))
		if c.Counted != nil && c.Previous != nil {
			length = max(length, len(c.Previous.Data))
		}
	}
	return length
}

func appendHeader(dst []byte, w *Window) []byte {
	v := uint32(version)
	if w.marked {
		v = versionEpochs
	}
	dst = append(dst, magic...)
	dst = binary.BigEndian.AppendUint32(dst, v)
	dst = binary.BigEndian.AppendUint64(dst, uint64(w.floor))
	dst = binary.BigEndian.AppendUint64(dst, uint64(w.kept.count))
	if v == version {
		return dst
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(w.epochs)))
	for _, e := range w.epochs {
		dst = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(e.last)), uint64(e.begin))
	}
	return dst
}

func appendTransaction(dst []byte, t *sdk.Transaction, marks bool) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.Zxid))
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.Time))
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.Session))
	if t.Note == nil {
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(t.Changes)))
	} else {
		dst = appendNote(binary.BigEndian.AppendUint32(dst, noted|uint32(len(t.Changes))), t.Note)
	}
	for i := range t.Changes {
		dst = appendChange(dst, &t.Changes[i], marks)
	}
	return dst
}

func appendChange(dst []byte, c *sdk.Change, marks bool) []byte {
	kind := byte(c.Kind)
	if marks && c.Private {
		kind |= private
	}
	if c.Counted != nil {
		kind |= counted
	}
	dst = append(dst, kind)
	dst = binary.BigEndian.AppendUint32(dst, uint32(c.Version))
	dst = binary.BigEndian.AppendUint64(dst, uint64(c.Owner))
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(c.Path)))
	dst = binary.BigEndian.AppendUint32(dst, uint32(dataLength(c.Data)))
	dst = bulk.Append(append(dst, c.Path...), c.Data)
	if c.Counted != nil {
		dst = appendCounted(dst, c)
	}
	return dst
}

// dataLength returns the length of data, or -1 for nil.
func dataLength(data []byte) int32 {
	if data == nil {
		return -1
	}
	return int32(len(data))
}
