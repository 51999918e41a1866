package feed

import (
	"fmt"
	"sort"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// Window is the newest transactions, within its limits. It is not safe for concurrent use while Append runs.
type Window struct {
	limits  Limits
	kept    ring
	floor   int64
	begun   int64   // the floor that Forget has set; it is not saved
	omitted int64   // the zxid of the newest transaction without its list of changes
	epochs  []epoch // the newest, oldest first
	marked  bool    // it belongs to feature level 2, and is saved with epochs and marks of private changes
	times   *tree.Calendar
	bytes   int64 // that the transactions take, as Limits.Bytes measures it
	total   int64 // the same, of all transactions that were ever appended

	counted, maxCounted int64 // the bytes of the transactions in counted subtrees, and their limit or 0

	overflow overflow
}

// New returns an empty window: its floor is 0, nothing ever happened before.
func New(l Limits) *Window { return &Window{limits: l} }

// NewAfter returns an empty window that begins after a zxid: what happened before is not known. Only feature level 2 has
// such windows, and what Save writes of them.
func NewAfter(l Limits, floor int64) *Window { return &Window{limits: l, floor: floor, marked: true} }

// Append adds the newest transaction, whose zxid must be greater than Last, and lets go of the oldest until the
// limits hold. The newest is always kept, however large: the window is never empty again. The window copies the list of
// changes and shares their data, which must not be changed.
func (w *Window) Append(t sdk.Transaction) { AppendWith(w, t, 0) }

// AppendWith works like Append, and also counts the bytes that the server holds elsewhere until the window drops the
// transaction. Save leaves that number out.
func AppendWith(w *Window, t sdk.Transaction, held int64) {
	if t.Zxid <= w.Last() {
		panic(fmt.Sprintf("feed: transaction %#x appended after %#x", t.Zxid, w.Last()))
	}
	w.push(t, held)
	for w.kept.count > 1 && w.exceeded() {
		w.floor = w.kept.head(0).zxid
		w.dropOldest()
	}
}

func (w *Window) exceeded() bool {
	return w.maxCounted > 0 && w.counted > w.maxCounted || w.limits.exceeded(w.bytes, w.times, w.kept.head(0), w.kept.head(w.kept.count-1))
}

// LimitCounted makes Append also drop the oldest transactions while those in counted subtrees have more than some bytes.
// They hold each value twice, so a server whose readers can continue on disk keeps few of them.
func LimitCounted(w *Window, bytes int64) { w.maxCounted = bytes }

// push adds a transaction, and drops none.
func (w *Window) push(t sdk.Transaction, held int64) {
	size := cost(t)
	w.bytes += size + held
	w.total += size + held
	if isCounted(&t) {
		w.counted += size
	}
	if IsOmitted(t) {
		w.omitted = t.Zxid
	}
	w.kept.push(t)
	w.kept.head(w.kept.count - 1).total = w.total
}

// dropOldest drops a transaction, and returns the bytes that AppendWith has added to it.
func (w *Window) dropOldest() (held int64) {
	var room [1]sdk.Change
	oldest := w.kept.at(0, room[:])
	size, rest := cost(oldest), w.total-w.kept.head(0).total
	held, w.bytes = w.bytes-rest-size, rest
	if isCounted(&oldest) {
		w.counted -= size
	}
	w.overflow.add(oldest, held)
	w.kept.pop()
	return held
}

// After fills dst with the transactions after zxid, oldest first, and returns how many; 0 when nothing is newer.
// When some of them are no longer kept, because zxid lies below the floor, or when zxid belongs to a history that was
// replaced, it gives none and a *sdk.CompactedError. It also stops as [BeforeOmitted] does. What it gives is shared and must
// not be changed. It stays valid when it is trimmed.
func (w *Window) After(zxid int64, dst []sdk.Transaction) (int, error) {
	if err := w.check(zxid); err != nil {
		return 0, err
	}
	listed, err := BeforeOmitted(dst[:w.kept.copyTo(dst, w.indexAfter(zxid))])
	return len(listed), err
}

// At returns the transaction with a zxid, if the window has it.
func (w *Window) At(zxid int64) (t sdk.Transaction, found bool) {
	if i := w.indexAfter(zxid - 1); i < w.kept.count && w.kept.head(i).zxid == zxid {
		return w.kept.at(i, make([]sdk.Change, 1)), true
	}
	return t, false
}

// ZxidAt returns the zxid of the last transaction up to a time, or 0 if the window begins later.
func (w *Window) ZxidAt(time int64) int64 {
	if i := sort.Search(w.kept.count, func(i int) bool { return w.kept.head(i).time > time }); i > 0 {
		return w.kept.head(i - 1).zxid
	}
	return 0
}

// indexAfter returns the number of kept transactions up to a zxid.
func (w *Window) indexAfter(zxid int64) int {
	return sort.Search(w.kept.count, func(i int) bool { return w.kept.head(i).zxid > zxid })
}

// SetCalendar has the window measure ages with a calendar.
func (w *Window) SetCalendar(c *tree.Calendar) { w.times = c }

// Mark sets the mark of each private change. No clone and no follower may have seen the window yet.
func (w *Window) Mark(private func(zxid int64, c *sdk.Change) bool) {
	var room [1]sdk.Change
	for i := range w.kept.count {
		t := w.kept.at(i, room[:])
		for j := range t.Changes {
			t.Changes[j].Private = private(t.Zxid, &t.Changes[j])
			w.kept.head(i).private = t.Changes[j].Private // of a packed change, t has only a copy
		}
	}
}

// Floor is the zxid after which the window begins: everything after it is there, nothing up to it.
func (w *Window) Floor() int64 { return w.floor }

// Last is the zxid of the newest transaction, or the floor of an empty window.
func (w *Window) Last() int64 {
	if w.kept.count == 0 {
		return w.floor
	}
	return w.kept.head(w.kept.count - 1).zxid
}

// Clone is the window as it is now, for a snapshot that is saved while this one goes on. It copies a pointer for each 128
// transactions and shares the rest.
func (w *Window) Clone() *Window {
	clone := *w
	clone.kept, clone.overflow = w.kept.clone(), overflow{}
	return &clone
}
