package budget

import (
	"cmp"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// reclaim disconnects the clients that exceed a limit. It reports whether it has to look again, because a client may stall.
func (b *Budget) reclaim(now time.Time) (again bool) {
	b.mu.Lock()
	var closed []*Account
	drop := func(a *Account, use sdk.MemoryUse, limit int64, total bool) {
		a.close(&Exceeded{Use: use, Bytes: a.held[use], Limit: limit, Total: total})
		closed = append(closed, a)
	}
	for a := range b.holders {
		switch limit := b.ClientLimit(); {
		case a.held[sdk.ForState] > limit:
			drop(a, sdk.ForState, limit, false)
		case a.held.total() > limit && a.stalled(now):
			drop(a, a.stalledUse(), limit, false)
		case a.held.total() > limit:
			again = true
		}
	}
	state := func(a *Account) int64 { return a.held[sdk.ForState] }
	for _, a := range b.largest(b.used[sdk.ForState]-b.stateLimit(), state) {
		drop(a, sdk.ForState, b.stateLimit(), true)
	}
	if b.UsedUp() || len(b.waiters) > 0 {
		stalled := func(a *Account) int64 {
			if a.stalled(now) {
				return a.held.inTransit()
			}
			return 0
		}
		wanted := b.used.total() - b.limit + b.limit/8
		for _, w := range b.waiters {
			wanted += w.bytes - w.hold.bytes
		}
		dropped := b.largest(wanted, stalled)
		for _, a := range dropped {
			b.stalledAt[a.address] = true
		}
		slices.SortStableFunc(b.waiters, b.compare)
		for _, a := range dropped {
			drop(a, a.stalledUse(), b.limit, true)
		}
	} else {
		clear(b.stalledAt)
	}
	again = again || b.UsedUp() || len(b.waiters) > 0
	b.mu.Unlock()
	for _, a := range closed {
		a.disconnect(a.err) // it never changes once it is set
	}
	return again
}

// stalledUse returns the larger of the two uses for which a client can stall. The caller holds the budget's lock.
func (a *Account) stalledUse() sdk.MemoryUse {
	if a.held[sdk.ForRequest] > a.held[sdk.ForReply] {
		return sdk.ForRequest
	}
	return sdk.ForReply
}

// largest returns accounts whose sizes add up to the wanted bytes, or all that have a size. It takes each from the address
// that then has most. The caller holds mu.
func (b *Budget) largest(wanted int64, size func(*Account) int64) []*Account {
	if wanted <= 0 {
		return nil
	}
	var accounts []*Account
	for a := range b.holders {
		if size(a) > 0 {
			accounts = append(accounts, a)
		}
	}
	// An account's rank is what its address has when all larger accounts of that address are gone.
	slices.SortFunc(accounts, func(x, y *Account) int { return cmp.Compare(size(x), size(y)) })
	atAddress, rank := make(map[string]int64), make(map[*Account]int64)
	for _, a := range accounts {
		atAddress[a.address] += size(a)
		rank[a] = atAddress[a.address]
	}
	slices.SortFunc(accounts, func(x, y *Account) int { return cmp.Compare(rank[y], rank[x]) })
	for i, a := range accounts {
		if wanted -= size(a); wanted <= 0 {
			return accounts[:i+1]
		}
	}
	return accounts
}
