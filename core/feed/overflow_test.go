package feed

import (
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func appendZxids(w *Window, from, to int64) {
	for zxid := from; zxid <= to; zxid++ {
		w.Append(sdk.Transaction{Zxid: zxid, Changes: []sdk.Change{{Kind: sdk.Changed, Path: "/a"}}})
	}
}

// The window drops what a reader has not read. The reader still gets it, until the overflow is full too.
func TestRetainedTransactionsAreRead(t *testing.T) {
	const size = transactionCost + changeCost + int64(len("/a"))
	w := New(Limits{Bytes: 3 * size})
	w.Retain(2, 4*size)
	appendZxids(w, 1, 9)
	if w.Floor() != 6 || w.BytesAfter(2) != 7*size || w.BytesAfter(4) != 5*size || w.BytesAfter(8) != size {
		t.Errorf("the floor is %d, and %d bytes come after zxid 2", w.Floor(), w.BytesAfter(2))
	}
	got := make([]sdk.Transaction, 2)
	for zxid := int64(2); zxid < 9; zxid++ {
		if n, err := w.AfterRetained(zxid, got); n == 0 || got[0].Zxid != zxid+1 || got[0].Changes[0].Path != "/a" {
			t.Fatalf("after %d: %+v, %v", zxid, got[:n], err)
		}
	}
	compacted := func(read func(int64, []sdk.Transaction) (int, error), zxid int64) bool {
		_, err := read(zxid, got)
		e, ok := errors.AsType[*sdk.CompactedError](err)
		return ok && e.Floor == w.Floor()
	}
	if !compacted(w.After, 2) || !compacted(w.AfterRetained, 1) {
		t.Error("a transaction that nobody has retained is read")
	}
	if appendZxids(w, 10, 10); !compacted(w.AfterRetained, 2) || compacted(w.AfterRetained, 3) {
		t.Error("the overflow does not keep its limit")
	}
	if w.Retain(5, 4*size); !compacted(w.AfterRetained, 4) || compacted(w.AfterRetained, 5) {
		t.Error("what the reader has read is not freed")
	}
}

func TestFewLargeValuesAreRetained(t *testing.T) {
	w, data := New(Default()), make([]byte, 64<<20)
	w.Retain(0, 96<<20)
	for zxid := range int64(20) {
		w.Append(sdk.Transaction{Zxid: zxid + 1, Changes: []sdk.Change{{Kind: sdk.Changed, Path: "/a", Data: data}}})
	}
	if retained := w.Floor() - w.RetainedFloor(); retained != 4 {
		t.Errorf("%d values of 64 MiB are retained, want 4", retained)
	}
}
