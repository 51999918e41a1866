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
		a.close(&Exceeded{Use: use, Bytes: a.held[use], Limit: limit, Total: total, User: a.User()})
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
		limit, makesRoom := b.shortage()
		stalled := func(a *Account) int64 {
			if a.stalled(now) && makesRoom(a) && (!b.users.staysLight(a.User(), 0) || a.hasOverdraft()) {
				return a.held.inTransit()
			}
			return 0
		}
		wanted := max(b.used.total()-b.limit, b.large.bytes-b.large.room) + limit/8
		for _, w := range b.waiters {
			wanted += w.bytes - w.hold.bytes
		}
		dropped := b.largest(wanted, stalled)
		for _, a := range dropped {
			b.stalledAt[a.owner()] = true
		}
		slices.SortStableFunc(b.waiters, b.compare)
		for _, a := range dropped {
			drop(a, a.stalledUse(), limit, true)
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

// shortage returns the limit that the clients have reached, and a test for those whose end would make room. The caller
// holds mu.
func (b *Budget) shortage() (limit int64, makesRoom func(*Account) bool) {
	exceeds := func(w *waiter) bool { return b.used.total()+w.bytes-w.hold.bytes > b.limit }
	if b.UsedUp() || slices.ContainsFunc(b.waiters, exceeds) {
		return b.limit, func(*Account) bool { return true }
	}
	hasLarge := make(map[*Account]bool)
	for h := range b.large.sizes {
		hasLarge[h.account] = true
	}
	return b.large.room, func(a *Account) bool { return hasLarge[a] }
}

// stalledUse returns the larger of the two uses for which a client can stall. The caller holds the budget's lock.
func (a *Account) stalledUse() sdk.MemoryUse {
	if a.held[sdk.ForRequest] > a.held[sdk.ForReply] {
		return sdk.ForRequest
	}
	return sdk.ForReply
}

// largest returns accounts whose sizes add up to the wanted bytes, or all that have a size. It takes each from the owner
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
	// An account's rank is what its owner has when all larger accounts of that owner are gone.
	slices.SortFunc(accounts, func(x, y *Account) int { return cmp.Compare(size(x), size(y)) })
	ofOwner, rank := make(map[owner]int64), make(map[*Account]int64)
	for _, a := range accounts {
		ofOwner[a.owner()] += size(a)
		rank[a] = ofOwner[a.owner()]
	}
	slices.SortFunc(accounts, func(x, y *Account) int { return cmp.Compare(rank[y], rank[x]) })
	for i, a := range accounts {
		if wanted -= size(a); wanted <= 0 {
			return accounts[:i+1]
		}
	}
	return accounts
}
