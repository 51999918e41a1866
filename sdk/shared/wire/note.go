package wire

import "github.com/grove-coordination/grove/sdk"

// opNote is the opcode of a request with an sdk.Note. The fields of the note follow it, and then the opcode and the record
// of the request itself. ZooKeeper and Grove 0.10.0 answer that it is not implemented, and close the connection.
const opNote sdk.OpKind = 1018

// NoteSize returns the bytes that a note, which may be nil, adds to a request. They do not count toward its limit.
func NoteSize(note *sdk.Note) int {
	const fixed = 4 + 4 + 4 + 8 + 8 // the opcode, two lengths and two zxids
	if note == nil {
		return 0
	}
	return fixed + len(note.Message) + len(note.Marker)
}

func appendNote(dst []byte, note *sdk.Note) []byte {
	dst = appendString(dst, note.Message)
	dst = appendString(dst, string(note.Marker))
	return appendLong(appendLong(dst, note.Reverts), note.BackTo)
}

func (d *decoder) note() *sdk.Note {
	return &sdk.Note{Message: d.string(), Marker: sdk.Marker(d.string()), Reverts: d.long(), BackTo: d.long()}
}
