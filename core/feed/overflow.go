package feed

import (
	"github.com/grove-coordination/grove/sdk"
)

// overflow keeps the transactions that a window has dropped and a reader still needs. It belongs to one server: it is not
// saved, and it changes neither the floor nor what the window drops.
type overflow struct {
	window *Window // nil keeps nothing
	after  int64   // the reader needs the transactions after this zxid
}

// add takes the transaction that the window drops.
func (o *overflow) add(t sdk.Transaction) {
	switch {
	case o.window == nil:
	case t.Zxid > o.after:
		o.window.Append(t)
	default:
		o.window.floor = t.Zxid
	}
}

// Retain keeps the transactions after a zxid for AfterRetained when the window drops them, up to a number of bytes. It frees
// those that an earlier call has kept and that come before. With 0 bytes it keeps nothing. It needs the window for itself.
func (w *Window) Retain(after, bytes int64) {
	if bytes == 0 {
		w.overflow = overflow{}
		return
	}
	if w.overflow.window == nil {
		w.overflow.window = &Window{floor: w.floor}
	}
	kept := w.overflow.window
	w.overflow.after, kept.limits.Bytes = after, bytes
	for kept.kept.count > 0 && kept.kept.head(0).zxid <= after {
		kept.floor = kept.kept.head(0).zxid
		kept.dropOldest()
	}
}

// AfterRetained works like After, and also returns the transactions that Retain has kept.
func (w *Window) AfterRetained(zxid int64, dst []sdk.Transaction) (int, error) {
	_, replaced := w.Replaced(zxid)
	if kept := w.overflow.window; kept != nil && !replaced && kept.floor <= zxid && zxid < kept.Last() {
		return kept.After(zxid, dst)
	}
	return w.After(zxid, dst)
}

// BytesAfter returns the size of the transactions after a zxid, as Limits.Bytes measures it. It includes those that Retain
// has kept.
func (w *Window) BytesAfter(zxid int64) int64 {
	if i := w.indexAfter(zxid); i > 0 {
		return w.total - w.kept.head(i-1).total
	}
	if w.overflow.window != nil {
		return w.bytes + w.overflow.window.BytesAfter(zxid)
	}
	return w.bytes
}
