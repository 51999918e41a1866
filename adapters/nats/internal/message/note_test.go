package message

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

var revertNote = sdk.Note{Message: " a+b 100%\t\"茶\" Grove-Kind: gap ", Marker: sdk.MarkRevert, Reverts: 1 << 60, BackTo: 7}

func TestNoteInEveryBody(t *testing.T) {
	for _, body := range Bodies {
		txn := &sdk.Transaction{Zxid: 9, Note: &revertNote, Changes: []sdk.Change{{Kind: sdk.Changed, Path: "/a", Data: []byte("x")}}}
		msg := Format{Prefix: "grove", Body: body, MaxPayload: 1 << 20}.Change(txn, 0).NATS()
		if got := NoteOf(msg.Header); got == nil || *got != revertNote || msg.Header.Get(HeaderKind) != "changed" {
			t.Errorf("%s: the headers are %v", body, msg.Header)
		}
		var in struct{ Message, GroveMessage string }
		switch body {
		case BodyRaw:
			continue
		case bodyCloudBinary:
			in.Message = must(url.PathUnescape(msg.Header.Get("ce-grovemessage")))
		default:
			_ = json.Unmarshal(msg.Data, &in) // the comparison notices an error
		}
		if in.Message+in.GroveMessage != revertNote.Message {
			t.Errorf("%s: the body is %s, with the headers %v", body, msg.Data, msg.Header)
		}
	}
}

// A delete has no data, so only its note is withheld, and erased when the node becomes private.
func TestNoteIsAsPrivateAsTheData(t *testing.T) {
	for _, body := range Bodies {
		for kind := sdk.Created; kind <= sdk.ACLChanged; kind++ {
			txn := &sdk.Transaction{Zxid: 9, Note: &sdk.Note{Message: "secret"}, Changes: []sdk.Change{
				{Kind: kind, Path: "/public"}, {Kind: kind, Path: "/private", Private: true},
			}}
			for visibility, want := range map[Visibility][2]bool{ShowPublic: {true, false}, ShowAll: {true, true}, ShowNone: {}} {
				for i := range txn.Changes {
					msg := Format{Prefix: "grove", Body: body, Visibility: visibility, MaxPayload: 1 << 20}.Change(txn, i).NATS()
					shown := strings.Contains(fmt.Sprint(msg.Header, string(msg.Data)), "secret")
					erased := HasData(msg.Header) && strings.Contains(fmt.Sprint(DataSubjects("grove", txn.Changes[i].Path)), msg.Subject)
					wanted := want[i] && kind != sdk.ACLChanged
					if shown != wanted || erased != wanted {
						t.Errorf("%s, visibility %d: %s has %v %s", body, visibility, msg.Subject, msg.Header, msg.Data)
					}
				}
			}
		}
	}
}
