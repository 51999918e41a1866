package feed

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// detailed returns a transaction with details that name its zxid. Every third has two changes, and every fifth no details.
func detailed(zxid int64) sdk.Transaction {
	t := sdk.Transaction{Zxid: zxid, Changes: []sdk.Change{{Kind: sdk.Changed, Path: "/a"}}}
	if zxid%3 == 0 {
		t.Changes = append(t.Changes, sdk.Change{Kind: sdk.Created, Path: "/b"})
	}
	if zxid%5 != 0 {
		t.Writer = &sdk.Writer{Users: []string{fmt.Sprint("sasl:", zxid)}}
		t.Changes[0].Previous = &sdk.Previous{Data: fmt.Appendf(nil, "%1000d", zxid)}
	}
	return t
}

// Each transaction comes back with its own details, which count toward the limit. Neither a reader that removes them nor a
// window that drops them takes them from others.
func TestDetailsStayWithTheirTransaction(t *testing.T) {
	w := New(Limits{Bytes: 200_000, Details: true})
	read := func(w *Window) []sdk.Transaction {
		list := make([]sdk.Transaction, 1000)
		n, err := w.After(w.Floor(), list)
		if err != nil || n < chunkSize || n > 250 {
			t.Fatalf("the window has %d transactions: %v", n, err)
		}
		return list[:n]
	}
	var clone *Window
	for zxid := int64(1); zxid <= 900; zxid++ {
		if w.Append(detailed(zxid)); zxid == 500 {
			clone = w.Clone()
		}
	}
	plain := read(w)
	RemoveDetails(plain)
	for _, got := range plain {
		if got.Writer != nil || got.Changes[0].Previous != nil {
			t.Fatalf("the details were not removed: %+v", got)
		}
	}
	for _, got := range append(read(w), read(clone)...) {
		if want := detailed(got.Zxid); !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	}
}
