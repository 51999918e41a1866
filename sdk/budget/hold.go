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
	bytes, _ := h.has(use, size)
	if limit := h.account.budget.ClientLimit(); bytes > max(h.bytes, small, limit) {
		return &Exceeded{Use: use, Bytes: bytes, Limit: limit, User: h.account.User()}
	}
	return h.await(ctx, use, size, true)
}

// Reserve works like Set for a caller that limits the size itself, which may exceed one client's limit. While it waits for
// memory for work, the client must go on reading its earlier replies.
func (h *Hold) Reserve(ctx context.Context, use sdk.MemoryUse, size int) error {
	return h.await(ctx, use, size, use != sdk.ForWork)
}

// TrySet works like Set for memory that the caller can do without. It neither waits nor exceeds the budget, and reports
// whether the hold has the size.
func (h *Hold) TrySet(use sdk.MemoryUse, size int) bool {
	bytes, _ := h.has(use, size)
	if bytes <= max(h.bytes, small) {
		h.Note(use, size)
		return true
	}
	b := h.account.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if bytes > b.ClientLimit() || b.used.total()+bytes-h.bytes >= b.limit {
		return false
	}
	h.change(use, bytes)
	return true
}

// await gives the hold a size as soon as the budget has room.
func (h *Hold) await(ctx context.Context, use sdk.MemoryUse, size int, excuses bool) error {
	a, b := h.account, h.account.budget
	bytes, _ := h.has(use, size)
	if bytes <= max(h.bytes, small) {
		h.Note(use, size)
		return nil
	}
	w := &waiter{hold: h, use: use, bytes: bytes, excuses: excuses, done: make(chan error, 1)}
	b.mu.Lock()
	b.arrivals++
	w.arrival = b.arrivals
	at, _ := slices.BinarySearchFunc(b.waiters, w, b.compare)
	b.waiters = slices.Insert(b.waiters, at, w)
	a.waiting++
	if excuses {
		a.excused++
	}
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
		b.admit() // it may have held the others back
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
	over := bytes <= small || use == sdk.ForState
	if over {
		b.large.set(h, 0)
	} else if b.large.sizes[h] > 0 {
		b.large.set(h, bytes)
	}
	if b.draining == nil && (b.overdraft == h && over || !b.UsedUp() && b.large.bytes < b.large.room) {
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
	excuses bool       // its client does not stall meanwhile
	done    chan error // of capacity one
}

// finish lets Set return. Without an error the hold grows.
func (w *waiter) finish(err error) {
	a, b := w.hold.account, w.hold.account.budget
	if b.draining == w {
		b.draining = nil
		if err != nil {
			b.overdraft = nil
		}
	}
	if err == nil {
		b.large.set(w.hold, w.bytes)
		w.hold.change(w.use, w.bytes)
	}
	a.waiting--
	if w.excuses {
		a.excused--
	}
	if w.excuses && w.waited {
		a.since = time.Now() // the wait was not the client's fault
	}
	w.done <- err
}

// compare orders the waiters. A client that stalls is disconnected and returns as a new one, so age speaks for a client.
func (b *Budget) compare(x, y *waiter) int {
	rank := func(w *waiter) int {
		size := bits.Len64(uint64(w.bytes - 1))
		if b.stalledAt[w.hold.account.owner()] {
			return 64 + size
		}
		return size
	}
	return cmp.Or(cmp.Compare(rank(x), rank(y)), cmp.Compare(x.hold.account.number, y.hold.account.number))
}

// admit finishes the waiters that may pass, and those whose account is closed. It then hands out a free overdraft.
func (b *Budget) admit() {
	b.waiters = slices.DeleteFunc(b.waiters, func(w *waiter) bool {
		a := w.hold.account
		over := a.err != nil || b.mayPass(w)
		if over {
			w.finish(a.err)
		}
		return over
	})
	if b.overdraft == nil && len(b.waiters) > 0 {
		b.draining = b.nextTurn()
		b.overdraft = b.draining.hold
		b.admit()
	}
}

// mayPass reports whether a waiter gets its memory now.
func (b *Budget) mayPass(w *waiter) bool {
	a, more := w.hold.account, w.bytes-w.hold.bytes
	fits := b.used.total()+more <= b.limit && b.large.bytes+w.bytes-b.large.sizes[w.hold] <= b.large.room
	if a.hasOverdraft() {
		return fits || w.bytes <= b.large.room/2 || b.large.busy() <= b.large.room/4
	}
	return fits && b.draining == nil || w.use != sdk.ForState && b.users.staysLight(a.User(), more)
}

func (a *Account) hasOverdraft() bool {
	return a.budget.overdraft != nil && a.budget.overdraft.account == a
}

// nextTurn returns the waiter that gets the overdraft. That is in turn the first of the user that asks least, and the one
// that has waited longest, so none waits for ever.
func (b *Budget) nextTurn() *waiter {
	b.turns++
	if b.turns%2 == 0 {
		return slices.MinFunc(b.waiters, func(x, y *waiter) int { return cmp.Compare(x.arrival, y.arrival) })
	}
	demand := make(map[string]int64) // what each user holds and waits for
	for _, w := range b.waiters {
		user := w.hold.account.User()
		demand[user] = cmp.Or(demand[user], b.users.transient(user)) + w.bytes - w.hold.bytes
	}
	return slices.MinFunc(b.waiters, func(x, y *waiter) int {
		return cmp.Compare(demand[x.hold.account.User()], demand[y.hold.account.User()])
	})
}
