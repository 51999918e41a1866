package history

import (
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/history"
)

// Entry is one change of one node. Its data in the tree is a line of JSON, then the data of the changed node as it is.
type Entry struct {
	Zxid    int64
	Time    int64 // milliseconds since the Unix epoch
	Kind    sdk.ChangeKind
	Version int32    // data version after the change; for an ACL change the ACL version
	Who     []string // what the writer had proved to be beside the address, as scheme:id; of a digest only the user
	From    string   // the address of the writer; "" when the server itself wrote, or ended a session
	Session int64    // of the writer; of an ephemeral that ended with its session: that one; else 0
	Data    []byte   // of a created or changed node; nil and empty are different values
	Note    sdk.Note // of the transaction; the log has none below feature level 9
}

// newEntry is what one effect of a transaction leaves.
func newEntry(at tree.Stamp, by tree.Actor, c *sdk.Change) Entry {
	w := Writer(by)
	entry := Entry{
		Zxid: at.Zxid, Time: at.Time, Kind: c.Kind, Version: c.Version, Who: w.Users, From: w.Address, Session: by.Session, Data: c.Data,
	}
	if by.Note != nil {
		entry.Note = *by.Note
	}
	return entry
}

// Writer returns the users and the address by which an entry names a writer. The result may share memory with by.
func Writer(by tree.Actor) (w sdk.Writer) {
	for _, id := range by.Identities {
		switch id = id.Shown(); id.Scheme {
		case "ip":
			w.Address = id.ID
		case "world", sdk.SchemeCredential:
		case sdk.SchemeSuper:
			w.Users = append(w.Users, sdk.SchemeSuper)
		default:
			w.Users = append(w.Users, id.Scheme+":"+id.ID)
		}
	}
	return w
}

// beforeEntry is what history begins with, of a node that was there before it: who gave it its data is not known.
func beforeEntry(v *tree.Version) Entry {
	kind := sdk.Changed
	if v.Number == 0 {
		kind = sdk.Created
	}
	return Entry{Zxid: v.Zxid, Time: v.Time, Kind: kind, Version: v.Number, Data: v.Data}
}

// HasData reports whether the change gave the node data, be it none: then a version of the data begins with it.
func (e *Entry) HasData() bool { return e.Kind == sdk.Created || e.Kind == sdk.Changed }

// append appends the entry as a node holds it. Later releases read it with sdk/history, so keys are only added, and what is
// written for the existing keys stays as it is. more has further keys, each after a comma.
func (e *Entry) append(dst []byte, more ...byte) []byte {
	dst = appendNumber(dst, `{"zxid":`, e.Zxid)
	dst = appendNumber(dst, `,"time":`, e.Time)
	dst = append(append(append(dst, `,"kind":"`...), e.Kind.String()...), '"')
	dst = appendNumber(dst, `,"version":`, int64(e.Version))
	for i, who := range e.Who {
		if i == 0 {
			dst = append(dst, `,"who":[`...)
		} else {
			dst = append(dst, ',')
		}
		dst = appendText(dst, who)
	}
	if len(e.Who) > 0 {
		dst = append(dst, ']')
	}
	if e.From != "" {
		dst = appendText(append(dst, `,"from":`...), e.From)
	}
	if e.Session != 0 {
		dst = appendNumber(dst, `,"session":`, e.Session)
	}
	if e.Data == nil && e.HasData() {
		dst = append(dst, `,"null":true`...)
	}
	dst = append(appendNote(dst, &e.Note), more...)
	return append(append(dst, "}\n"...), e.Data...)
}

// appendNote appends the keys of a note, which may be nil, each after a comma. Every entry of a transaction repeats them, so
// the message has only the escapes that JSON needs.
func appendNote(dst []byte, note *sdk.Note) []byte {
	if note == nil {
		return dst
	}
	if note.Message != "" {
		dst = appendEscaped(append(dst, `,"message":`...), note.Message, "")
	}
	if note.Marker != "" {
		dst = appendText(append(dst, `,"marker":`...), string(note.Marker))
	}
	if note.Reverts != 0 {
		dst = appendNumber(dst, `,"reverts":`, note.Reverts)
	}
	if note.BackTo != 0 {
		dst = appendNumber(dst, `,"backTo":`, note.BackTo)
	}
	return dst
}

// ParseEntry reads the data of an entry's node. The Data of what it returns shares memory with it. Keys that it does not
// know are passed over.
func ParseEntry(data []byte) (Entry, error) {
	c, err := history.ParseChange(data)
	return Entry{
		Zxid: c.Zxid, Time: c.Time, Kind: c.Kind, Version: c.Version, Who: c.Who, From: c.From, Session: c.Session, Data: c.Data,
		Note: c.Note,
	}, err
}
