package peer

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/hashicorp/raft"
)

func TestOnlyEntriesOfTheNewestLevelTravelInPieces(t *testing.T) {
	data := bytes.Repeat([]byte("1234567"), maxStreamed/7+1)
	req := &raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 1, Data: data[:maxStreamed]}}}
	if inPieces(req) != req {
		t.Error("an entry that release 0.3.0 may get is cut")
	}
	req.Entries = []*raft.Log{{Index: 1, Data: []byte("a")}, {Index: 2, Term: 3, Data: data, Extensions: []byte("sum")}, {Index: 3}}
	sent := inPieces(req)
	for _, e := range sent.Entries {
		if len(e.Data) > pieceSize {
			t.Fatalf("a piece has %d bytes", len(e.Data))
		}
	}
	if joinPieces(sent); len(req.Entries[1].Data) != len(data) || !reflect.DeepEqual(sent, req) {
		t.Error("other entries arrive")
	}
}
