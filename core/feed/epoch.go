package feed

import (
	"sort"

	"github.com/grove-coordination/grove/sdk"
)

// epoch is where the zxids go on at a higher number. No transaction of this history has a zxid after last and up to begin.
// A follower that has read one with such a zxid has read it from a history that was replaced, for example when the cluster
// was restored from a backup.
type epoch struct{ last, begin int64 }

// maxEpochs is how many are remembered. Nothing is missed without an error when there were more: then the feed begins later.
const maxEpochs = 256

// BeginEpoch notes that the zxids continue after begin, and that last is the zxid of the last transaction before. It must
// not be below Last, and begin must be greater.
func (w *Window) BeginEpoch(last, begin int64) {
	w.marked = true
	w.epochs = append(w.epochs, epoch{last, begin})
	if len(w.epochs) <= maxEpochs {
		return
	}
	forgotten := w.epochs[0].begin
	w.epochs = append([]epoch(nil), w.epochs[1:]...) // a clone may share the old ones
	for w.kept.count > 0 && w.kept.head(0).zxid <= forgotten {
		w.dropOldest()
	}
	w.floor = max(w.floor, forgotten)
}

// Forget drops all transactions, also those that Retain has kept. The window then begins after floor, which must not be
// below Last. It still knows the epochs.
func (w *Window) Forget(floor int64) {
	w.kept, w.floor, w.bytes, w.counted, w.overflow, w.begun = ring{}, floor, 0, 0, overflow{}, floor
}

// Replaced reports whether a zxid belongs to a history that was replaced, and after which zxid the present one continues.
func (w *Window) Replaced(zxid int64) (begin int64, replaced bool) {
	next := sort.Search(len(w.epochs), func(i int) bool { return w.epochs[i].begin > zxid })
	if next == len(w.epochs) || zxid <= w.epochs[next].last {
		return 0, false
	}
	return w.epochs[next].begin, true
}

// Preceding returns a zxid from which the window can be followed without missing a transaction after zxid. That is zxid
// itself, unless it lies between two epochs.
func (w *Window) Preceding(zxid int64) int64 {
	if next := sort.Search(len(w.epochs), func(i int) bool { return w.epochs[i].begin > zxid }); next < len(w.epochs) {
		return min(zxid, w.epochs[next].last)
	}
	return zxid
}

// Horizon returns the zxid up to which no reader may get transactions from elsewhere: Forget has dropped them, or Replaced
// may no longer know their epochs.
func (w *Window) Horizon() int64 {
	if len(w.epochs) < maxEpochs {
		return w.begun
	}
	return max(w.begun, w.epochs[0].last)
}

// NextHorizon returns a zxid that Horizon can reach only after many further epochs.
func NextHorizon(w *Window) int64 {
	if older := len(w.epochs) - maxEpochs/2; older > 0 {
		return w.epochs[older].last
	}
	return 0
}

// check returns a *sdk.CompactedError when the window cannot be followed from a zxid.
func (w *Window) check(zxid int64) error {
	begin, replaced := w.Replaced(zxid)
	if !replaced && zxid >= w.floor {
		return nil
	}
	return &sdk.CompactedError{Floor: max(begin, w.floor)}
}
