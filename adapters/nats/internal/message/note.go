package message

import (
	"net/url"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

// The headers with the note of a change's transaction. Each is left out if it is empty.
const (
	headerMessage = "Grove-Message" // escaped like a path
	headerMarker  = "Grove-Marker"
	headerReverts = "Grove-Reverts"
	headerBackTo  = "Grove-Back-To"
)

// note has the fields of an sdk.Note, for a JSON body.
type note struct {
	Message string     `json:"message,omitempty"`
	Marker  sdk.Marker `json:"marker,omitempty"`
	Reverts int64      `json:"reverts,omitempty"`
	BackTo  int64      `json:"back_to,omitempty"`
}

// setHeaders sets the headers for the note.
func (n *note) setHeaders(msg *Message) {
	setUnlessEmpty(msg, headerMessage, string(appendEscaped(nil, n.Message, plainInHeader)))
	setUnlessEmpty(msg, headerMarker, string(appendEscaped(nil, string(n.Marker), plainInHeader)))
	setUnlessEmpty(msg, headerReverts, optionalZxid(n.Reverts))
	setUnlessEmpty(msg, headerBackTo, optionalZxid(n.BackTo))
}

// NoteOf returns the note in the headers of a change, or nil.
func NoteOf(header nats.Header) *sdk.Note {
	found := sdk.Note{Marker: sdk.Marker(header.Get(headerMarker))}
	found.Message, _ = url.PathUnescape(header.Get(headerMessage))         // "" for a foreign message
	found.Reverts, _ = strconv.ParseInt(header.Get(headerReverts), 10, 64) // 0 without the header
	found.BackTo, _ = strconv.ParseInt(header.Get(headerBackTo), 10, 64)
	return found.Clone()
}

// cloudNote holds a note as extensions of a CloudEvent, whose numbers have only 32 bits.
type cloudNote struct {
	Message string `json:"grovemessage,omitempty"`
	Marker  string `json:"grovemarker,omitempty"`
	Reverts string `json:"grovereverts,omitempty"`
	BackTo  string `json:"grovebackto,omitempty"`
}

func (n *note) forCloud() cloudNote {
	return cloudNote{Message: n.Message, Marker: string(n.Marker), Reverts: optionalZxid(n.Reverts), BackTo: optionalZxid(n.BackTo)}
}

// optionalZxid returns a zxid in decimal, or "" for 0.
func optionalZxid(zxid int64) string {
	if zxid == 0 {
		return ""
	}
	return strconv.FormatInt(zxid, 10)
}
