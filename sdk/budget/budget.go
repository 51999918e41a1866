// Package budget bounds the memory that a server holds for its clients, for each client and in total. The core's gate has
// one budget for all frontends in its process. A frontend in a process of its own can make another.
//
// A client has an [Account], and the account has a [Hold] for each piece of memory. These rules keep one client from
// harming another:
//
//   - One client may hold half of the budget.
//   - A hold of at most 64 KiB never waits. So pings, renewals and ordinary requests always pass.
//   - A larger hold waits while the budget is used up. The user that asks least comes first. Owners whose clients have
//     stalled come last, and otherwise smaller holds and older clients come first.
//   - A user whose requests and replies take at most a sixteenth of the budget is light. While the light users together take
//     at most an eighth, they do not wait, and are not disconnected to make room.
//   - One hold at a time may exceed the budget, because the clients that wait could hold all of it. If it takes over
//     half of the room for large holds, it first waits until the others have shrunk to a quarter; see [Budget.LimitLarge].
//   - While the budget is used up, it disconnects clients that have stalled: they have kept a request or replies for a
//     second. A client that reads a large reply has longer; see [Account.Sent].
//   - Watches and identities may take three quarters of the budget. Beyond that it disconnects clients too.
//     A frontend can refuse new watches before that; see [Budget.CheckLasting].
//
// Among the clients that it may disconnect, the budget chooses the owner that holds most, and there the client that holds
// most. The owner is the client's user, or without one its address. So a client gains nothing by opening many connections.
//
// The core reserves the memory of a large result before it allocates it; see [Do].
//
// A frontend that knows the length of a request should reserve all of it at once, after the first 64 KiB have arrived.
//
// Holds count in whole units of 16 KiB, rounded down. Most clients therefore never take the budget's lock.
package budget

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	unit  = 16 << 10 // bytes in which holds count
	small = 64 << 10 // bytes of the largest hold that never waits

	slowRate = 32 << 10 // bytes with which a client that reads earns a second
	fastRate = 4 << 20  // the same while others need the memory

	stallTime     = time.Second            // after which a client that keeps a request or replies has stalled
	reclaimPeriod = 100 * time.Millisecond // between two searches for clients to disconnect
)

// amounts has the bytes of each sdk.MemoryUse.
type amounts [sdk.ForState + 1]int64

func (u *amounts) total() int64 { return u.transient() + u[sdk.ForState] }

// transient returns the bytes of requests and replies.
func (u *amounts) transient() int64 { return u.inTransit() + u[sdk.ForWork] }

// inTransit returns the bytes that only the client can free, by sending or by reading.
func (u *amounts) inTransit() int64 { return u[sdk.ForRequest] + u[sdk.ForReply] }

// Budget is the memory for all clients. Many goroutines may use it at once.
type Budget struct {
	limit    int64
	accounts atomic.Uint64 // counts them
	usedUp   atomic.Bool
	pressed  signal // tells Run that it may have to disconnect a client that stalls
	crowded  signal // tells Run that watches and identities take too much

	mu        sync.Mutex // guards the fields below, and those of the accounts; no other lock is taken under it
	used      amounts
	users     users
	holders   map[*Account]struct{} // the accounts that hold something
	overdraft *Hold                 // the hold that may exceed the budget; nil: none
	large     largeHolds
	draining  *waiter        // it has the overdraft, and waits until other holds have shrunk; nil: none
	waiters   []*waiter      // in the order of compare
	stalledAt map[owner]bool // the owners of the clients that have stalled since the budget was last free
	turns     uint64         // counts the overdrafts
	arrivals  uint64         // counts the waiters

	lastingCut int64 // the part of stateLimit for which the server has no memory; see LimitLasting
}

// New returns a budget of so many bytes. It disconnects clients only while Run runs.
func New(limit int64) *Budget {
	return &Budget{
		limit: limit, pressed: make(signal, 1), crowded: make(signal, 1),
		holders: make(map[*Account]struct{}), stalledAt: make(map[owner]bool),
		large: largeHolds{sizes: make(map[*Hold]int64), room: limit},
		users: users{held: make(map[string]amounts), maxLight: limit / 16},
	}
}

// Limit returns the bytes that all clients together may hold.
func (b *Budget) Limit() int64 { return b.limit }

// ClientLimit returns the bytes that one client may hold.
func (b *Budget) ClientLimit() int64 { return b.limit / 2 }

func (b *Budget) stateLimit() int64 { return b.limit / 4 * 3 }

// Used returns the bytes that all clients hold for one use.
func (b *Budget) Used(use sdk.MemoryUse) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used[use]
}

// UsedUp reports whether the clients hold the whole budget. The call is cheap.
func (b *Budget) UsedUp() bool { return b.usedUp.Load() }

// Run disconnects clients when that is necessary, until ctx ends.
func (b *Budget) Run(ctx context.Context) {
	var again <-chan time.Time
	for pressed := b.pressed; ; {
		select {
		case <-pressed:
		case <-b.crowded:
		case <-again:
		case <-ctx.Done():
			return
		}
		if pressed, again = b.pressed, nil; b.reclaim(time.Now()) {
			pressed, again = nil, time.After(reclaimPeriod)
		}
	}
}

// signal is a channel of capacity one that wakes Run.
type signal chan struct{}

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}
