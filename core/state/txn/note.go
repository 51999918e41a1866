package txn

import (
	"encoding/binary"

	"github.com/grove-coordination/grove/sdk"
)

// noteFollows stands where the kind of a Write's operation would, and says that a note comes before the operation. No
// operation has this number.
const noteFollows = 0

// appendNote appends the note of a Write. It appends nothing for a nil or empty note.
func appendNote(dst []byte, note *sdk.Note) []byte {
	if note == nil || *note == (sdk.Note{}) {
		return dst
	}
	dst = appendString(append(dst, noteFollows), note.Message)
	dst = appendString(dst, string(note.Marker))
	return binary.AppendVarint(binary.AppendVarint(dst, note.Reverts), note.BackTo)
}

// readNote reads what appendNote has appended, or returns nil.
func readNote(r *reader) *sdk.Note {
	if rest := r.Rest(); len(rest) == 0 || rest[0] != noteFollows {
		return nil
	}
	r.Byte()
	note := &sdk.Note{Message: r.Text(), Marker: sdk.Marker(r.Text()), Reverts: r.Varint(), BackTo: r.Varint()}
	if r.Err() == nil && *note == (sdk.Note{}) {
		r.Fail("its note is empty")
	}
	return note
}
