package message

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// A body is JSON that fits, from which comes back all of the data, or its beginning and a word that it is truncated.
func FuzzBody(f *testing.F) {
	f.Add("/a", []byte("text"), 4096)
	f.Add("/a", []byte("\xff\x00\xfe"), 4096)
	f.Add("/<ü>", []byte("<<<<<<<<<<<<<<<<<<<<<<<<<<<<<<<<"), 256)
	f.Add("/a", bytes.Repeat([]byte{0}, 1000), 400)
	f.Add("/a", []byte{}, 500)
	f.Fuzz(func(t *testing.T, path string, data []byte, limit int) {
		if len(path) > 1000 {
			return
		}
		limit = 7000 + min(max(limit, 0), 1<<16) // a server that takes less than names alone need is of no use
		txn := &sdk.Transaction{Zxid: 1, Changes: []sdk.Change{{Kind: sdk.Changed, Path: path, Data: data}}}
		body, truncated := eventOf(txn, 0).encode(data, limit)
		if len(body) > limit {
			t.Fatalf("%d bytes for %d", len(body), limit)
		}
		var back event
		if err := json.Unmarshal(body, &back); err != nil {
			t.Fatal(err)
		}
		got := back.Base64
		if back.Data != nil {
			got = []byte(*back.Data)
		}
		if back.Truncated != truncated || !bytes.HasPrefix(data, got) || !truncated && len(got) != len(data) {
			t.Fatalf("%q came back as %q, truncated %v", data, got, truncated)
		}
	})
}

func TestBodyIsCut(t *testing.T) {
	txn := &sdk.Transaction{Zxid: 1, Changes: []sdk.Change{{Kind: sdk.Changed, Path: "/a"}}}
	body, truncated := eventOf(txn, 0).encode(bytes.Repeat([]byte("\x01"), 1000), 1000)
	if !truncated || len(body) > 1000 || len(body) < 900 {
		t.Errorf("%d bytes, truncated %v: %s", len(body), truncated, body)
	}
}
