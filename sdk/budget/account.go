package budget

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// Exceeded says why a budget has refused or disconnected a client. It wraps sdk.ErrOverwhelmed.
type Exceeded struct {
	Use   sdk.MemoryUse
	Bytes int64 // that the client holds, or has asked for
	Limit int64 // of one client, or of all if Total is set
	Total bool
	User  string // of the client; "" for none
}

// Error names the use, the size and the limit.
func (e *Exceeded) Error() string {
	what := [...]string{
		"a request that it has not finished", "its requests", "replies and events that it has not read", "its watches and identities",
	}[e.Use]
	limit := "one client may take"
	if e.Total {
		limit = "all clients together have reached"
	}
	who := "it"
	if e.User != "" {
		who = "a client of the user " + e.User
	}
	return fmt.Sprintf("%v: %s takes %d KiB of memory for %s, and %s %d KiB", sdk.ErrOverwhelmed, who, e.Bytes>>10, what, limit, e.Limit>>10)
}

// Unwrap returns sdk.ErrOverwhelmed.
func (e *Exceeded) Unwrap() error { return sdk.ErrOverwhelmed }

var errClosed = errors.New("the client's connection has ended")

// Account is the part of a budget that one client holds. Many goroutines may use it at once.
type Account struct {
	budget     *Budget
	number     uint64 // older accounts have lower ones
	address    string
	disconnect func(error)
	sent       atomic.Int64           // see Sent
	name       atomic.Pointer[string] // of the user; it changes under the budget's lock

	// The budget's lock guards the rest.
	held       amounts
	waiting    int       // calls of Set and Reserve
	excused    int       // those of them that keep the client from sending or reading
	since      time.Time // from when the client has had the time to free the bytes in due
	due        int64     // bytes in transit that it has to free before since moves on
	sentBefore int64     // the value of sent when due was set
	err        error     // why the account is closed
}

// Open returns an account for a client at an address, which may be "". Run calls disconnect at most once, with an
// *Exceeded, after it has closed the account. That function must not wait.
func (b *Budget) Open(address string, disconnect func(why error)) *Account {
	return &Account{budget: b, number: b.accounts.Add(1), address: address, disconnect: disconnect}
}

// Sent notes that the client's connection has taken so many bytes. They give the client more time for a large reply, whose
// memory is free only after its last byte. The call is cheap.
func (a *Account) Sent(bytes int) { a.sent.Add(int64(bytes)) }

// Held returns the bytes that the account holds for one use.
func (a *Account) Held(use sdk.MemoryUse) int64 {
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	return a.held[use]
}

// Close frees all holds of the account. They count nothing afterwards.
func (a *Account) Close() {
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	a.close(errClosed)
}

// close is Close for a caller that holds the budget's lock, as for the methods below.
func (a *Account) close(why error) {
	if a.err != nil {
		return
	}
	b := a.budget
	if a.err = why; a.waiting == 0 && a.held == (amounts{}) {
		return
	}
	for use, bytes := range a.held {
		a.add(sdk.MemoryUse(use), -bytes)
	}
	for h := range b.large.sizes {
		if h.account == a {
			b.large.set(h, 0)
		}
	}
	if b.overdraft != nil && b.overdraft.account == a {
		b.overdraft = nil
	}
	b.admit()
}

// add changes the bytes of one use.
func (a *Account) add(use sdk.MemoryUse, bytes int64) {
	b, before := a.budget, a.held.inTransit()
	a.held[use] += bytes
	b.used[use] += bytes
	b.users.add(a.User(), use, bytes)
	now := a.held.inTransit()
	if a.due -= max(before-now, 0); a.due <= 0 && now > 0 {
		a.since, a.due, a.sentBefore = time.Now(), now, a.sent.Load()
	}
	if a.held == (amounts{}) {
		delete(b.holders, a)
	} else {
		b.holders[a] = struct{}{}
	}
	usedUp := b.used.total() >= b.limit
	b.usedUp.Store(usedUp)
	switch {
	case bytes <= 0:
	case a.held[sdk.ForState] > b.ClientLimit() || b.used[sdk.ForState] > b.stateLimit():
		b.crowded.send()
	case usedUp || a.held.total() > b.ClientLimit():
		b.pressed.send()
	}
}

// stalled reports whether the client has kept a request or replies too long. A client that waits for the budget has not.
func (a *Account) stalled(now time.Time) bool {
	return a.held.inTransit() > 0 && a.excused == 0 && now.Sub(a.since) >= stallTime+a.readingTime()
}

// readingTime returns the time that the client has earned by reading. It earns less while others need the memory, and
// nothing for more bytes than its replies have.
func (a *Account) readingTime() time.Duration {
	b, rate := a.budget, float64(slowRate)
	if len(b.waiters) > 0 || b.used.total()-a.held.total() >= b.limit {
		rate = fastRate
	}
	read := min(a.sent.Load()-a.sentBefore, a.held[sdk.ForReply])
	return time.Duration(float64(read) / rate * float64(time.Second))
}
