package sdk

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// MaxMessage is the limit of a [Note.Message], in bytes.
const MaxMessage = 512

// Marker says which tool has made a transaction. It is empty for an ordinary write.
type Marker string

// The markers.
const (
	MarkImport Marker = "import"
	MarkCopy   Marker = "copy"
	MarkRevert Marker = "revert"
)

// Note is what a writer says about its transaction. The history, the change log and the audit log keep it. The server does
// not verify that it is true.
//
// Notes need feature level 9. Below that level, and at a server that does not know notes, a write with a Message is refused
// with CodeBadArguments. A write with only the other fields succeeds there, and loses them.
type Note struct {
	Message string `json:"message,omitempty"` // why the writer has made the change; see [ValidateMessage]
	Marker  Marker `json:"marker,omitempty"`

	// With MarkRevert, Reverts is the zxid of the transaction that is undone. If BackTo is not 0, all transactions after that
	// zxid are undone, up to Reverts.
	Reverts int64 `json:"reverts,omitempty"`
	BackTo  int64 `json:"backTo,omitempty"`
}

// ValidateMessage returns an error unless a message is one line of UTF-8 with at most MaxMessage bytes. A tab is the only
// control character that it may have.
func ValidateMessage(message string) error {
	if len(message) > MaxMessage {
		return fmt.Errorf("the message has %d bytes, and the limit is %d", len(message), MaxMessage)
	}
	if !utf8.ValidString(message) {
		return errors.New("the message is not valid UTF-8")
	}
	for _, r := range message {
		if r != '\t' && unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp) {
			return fmt.Errorf("the message must be one line of text, and it has the control character %U", r)
		}
	}
	return nil
}

// Validate returns an error if a server refuses the note.
func (n *Note) Validate() error {
	switch n.Marker {
	case "", MarkImport, MarkCopy, MarkRevert:
	default:
		return fmt.Errorf("the marker of a transaction must be %s, %s or %s", MarkImport, MarkCopy, MarkRevert)
	}
	if n.Marker != MarkRevert && n.Reverts != 0 || n.BackTo < 0 || n.BackTo > n.Reverts {
		return fmt.Errorf("a note names reverted transactions only with the marker %s, and in their order", MarkRevert)
	}
	return ValidateMessage(n.Message)
}

// Clone returns a copy that shares no memory with the note. It returns nil for a nil or empty note.
func (n *Note) Clone() *Note {
	if n == nil || *n == (Note{}) {
		return nil
	}
	own := *n
	own.Message = strings.Clone(n.Message)
	own.Marker = Marker(strings.Clone(string(n.Marker)))
	return &own
}

// TakesNote reports whether an operation of this kind can have a [Note]: it is a write that the audit log lists.
func (k OpKind) TakesNote() bool { return k.Writes() && k.Info().Audit != "" || k == OpReconfig }

// noteKey is the key of a *Note in a context.
type noteKey struct{}

// NoteFrom returns the note of a context, which is empty if the context has none.
func NoteFrom(ctx context.Context) Note {
	if note, ok := ctx.Value(noteKey{}).(*Note); ok {
		return *note
	}
	return Note{}
}

// WithMessage returns a context that gives a message to each write that a [Caller] or sdk/client sends with it.
func WithMessage(ctx context.Context, message string) context.Context {
	note := NoteFrom(ctx)
	note.Message = message
	return context.WithValue(ctx, noteKey{}, &note)
}

// WithMarker is [WithMessage] for a marker. It keeps the message of ctx.
func WithMarker(ctx context.Context, marker Marker) context.Context {
	return context.WithValue(ctx, noteKey{}, &Note{Message: NoteFrom(ctx).Message, Marker: marker})
}

// WithRevert is [WithMarker] for MarkRevert, and also names what the writes undo; see [Note.Reverts].
func WithRevert(ctx context.Context, reverts, backTo int64) context.Context {
	note := Note{Message: NoteFrom(ctx).Message, Marker: MarkRevert, Reverts: reverts, BackTo: backTo}
	return context.WithValue(ctx, noteKey{}, &note)
}

// NoteFor returns the note with which an operation is sent: its own, or else that of ctx. It returns nil if there is no
// note, or if the operation takes none.
func NoteFor(ctx context.Context, op *Op) *Note {
	if !op.Kind.TakesNote() {
		return nil
	}
	note := op.Note
	if note == nil {
		note, _ = ctx.Value(noteKey{}).(*Note)
	}
	if note == nil || *note == (Note{}) {
		return nil
	}
	return note
}
