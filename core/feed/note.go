package feed

import (
	"encoding/binary"

	"github.com/grove-coordination/grove/sdk"
)

const (
	noted    = 1 << 31 // in the number of changes of a saved transaction
	noteSize = 20      // of a saved note, without its texts

	noteOverhead = 64 // the bytes counted for a note beside its texts
)

// NoteCost returns the bytes that a note, which may be nil, counts in the limits of the change log.
func NoteCost(note *sdk.Note) int64 {
	if note == nil {
		return 0
	}
	return int64(noteOverhead + len(note.Message) + len(note.Marker))
}

func appendNote(dst []byte, note *sdk.Note) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(note.Reverts))
	dst = binary.BigEndian.AppendUint64(dst, uint64(note.BackTo))
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(note.Message)))
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(note.Marker)))
	return append(append(dst, note.Message...), note.Marker...)
}

func (d *decoder) note() *sdk.Note {
	b := d.take(noteSize)
	note := &sdk.Note{Reverts: int64(binary.BigEndian.Uint64(b)), BackTo: int64(binary.BigEndian.Uint64(b[8:]))}
	message, marker := binary.BigEndian.Uint16(b[16:]), binary.BigEndian.Uint16(b[18:])
	note.Message = string(d.blob(int(message)))
	note.Marker = sdk.Marker(d.blob(int(marker)))
	return note
}
