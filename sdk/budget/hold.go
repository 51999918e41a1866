package budget

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// Hold is one piece of memory of an account. One goroutine uses it at a time.
type Hold struct {
	account *Account
	use     sdk.MemoryUse
	bytes   int64
}

var _ sdk.Hold = (*Hold)(nil)

// Hold returns a new, empty hold.
func (a *Account) Hold() *Hold { return &Hold{account: a} }

// has rounds a size to whole units, and reports whether the hold has that size and use already.
func (h *Hold) has(use sdk.MemoryUse, size int) (bytes int64, same bool) {
	bytes = int64(size) &^ (unit - 1)
	return bytes, bytes == h.bytes && (use == h.use || bytes == 0)
}

// Note implements sdk.Hold. The caller may hold locks.
func (h *Hold) Note(use sdk.MemoryUse, size int) {
	if bytes, same := h.has(use, size); !same {
		b := h.account.budget
		b.mu.Lock()
		defer b.mu.Unlock()
		h.change(use, bytes)
		b.admit()
	}
}

// Set implements sdk.Hold.
func (h *Hold) Set(ctx context.Context, use sdk.MemoryUse, size int) error {
	a, b := h.account, h.account.budget
	bytes, _ := h.has(use, size)
	if bytes <= max(h.bytes, small) {
		h.Note(use, size)
		return nil
	}
	if bytes > b.ClientLimit() {
		return &Exceeded{Use: use, Bytes: bytes, Limit: b.ClientLimit()}
	}
	w := &waiter{hold: h, use: use, bytes: bytes, done: make(chan error, 1)}
	b.mu.Lock()
	b.arrivals++
	w.arrival = b.arrivals
	at, _ := slices.BinarySearchFunc(b.waiters, w, b.compare)
	b.waiters = slices.Insert(b.waiters, at, w)
	a.waiting++
	if b.admit(); len(w.done) == 0 {
		w.waited = true
		b.pressed.send()
	}
	b.mu.Unlock()
	select {
	case err := <-w.done:
		return err
	case <-ctx.Done():
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if at := slices.Index(b.waiters, w); at >= 0 {
		b.waiters = slices.Delete(b.waiters, at, at+1)
		w.finish(ctx.Err())
	}
	return <-w.done
}

// change gives the hold another use and size. The caller holds the budget's lock, as for all below.
func (h *Hold) change(use sdk.MemoryUse, bytes int64) {
	a, b := h.account, h.account.budget
	switch {
	case a.err != nil:
	case use == h.use:
		a.add(use, bytes-h.bytes)
	default:
		a.add(h.use, -h.bytes)
		a.add(use, bytes)
	}
	h.use, h.bytes = use, bytes
	if b.overdraft == h && (bytes <= small || use == sdk.ForState) || !b.UsedUp() {
		b.overdraft = nil
	}
}

// waiter is a call of Set that needs room.
type waiter struct {
	hold    *Hold
	use     sdk.MemoryUse
	bytes   int64
	arrival uint64
	waited  bool
	done    chan error // of capacity one
}

// finish lets Set return. Without an error the hold grows.
func (w *waiter) finish(err error) {
	a := w.hold.account
	if err == nil {
		w.hold.change(w.use, w.bytes)
	}
	if a.waiting--; w.waited {
		a.since = time.Now() // the wait was not the client's fault
	}
	w.done <- err
}

// compare orders the waiters. A client that stalls is disconnected and returns as a new one, so age speaks for a client.
func (b *Budget) compare(x, y *waiter) int {
	rank := func(w *waiter) int {
		size := bits.Len64(uint64(w.bytes - 1))
		if b.stalledAt[w.hold.account.address] {
			return 64 + size
		}
		return size
	}
	return cmp.Or(cmp.Compare(rank(x), rank(y)), cmp.Compare(x.hold.account.number, y.hold.account.number))
}

// admit finishes the waiters that fit, and those whose account has the overdraft or is closed. A free overdraft goes in
// turn to the first waiter and to the one that has waited longest, so none waits for ever.
func (b *Budget) admit() {
	b.waiters = slices.DeleteFunc(b.waiters, func(w *waiter) bool {
		a := w.hold.account
		over := a.err != nil || b.used.total()+w.bytes-w.hold.bytes <= b.limit || b.overdraft != nil && b.overdraft.account == a
		if over {
			w.finish(a.err)
		}
		return over
	})
	if b.overdraft == nil && len(b.waiters) > 0 {
		next := b.waiters[0]
		if b.turns++; b.turns%2 == 0 {
			next = slices.MinFunc(b.waiters, func(x, y *waiter) int { return cmp.Compare(x.arrival, y.arrival) })
		}
		b.overdraft = next.hold
		b.admit()
	}
}
