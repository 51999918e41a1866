package subscriptions

import (
	"cmp"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// The limits are part of the log's format, because Apply enforces them.
const (
	// MaxOfUser limits the subscriptions of a user. The clients without an account are one user.
	MaxOfUser = 4096
	// MaxOfCluster limits all subscriptions.
	MaxOfCluster = 16384
	// BytesPerUnit is the length of the paths for which a subscription counts once more against these limits.
	BytesPerUnit = 1 << 10
	// AbandonedAfter is the time without a request after which an idle subscription can be evicted, in milliseconds.
	AbandonedAfter = 24 * 60 * 60 * 1000

	maxClaims    = 10_000  // of one pool
	maxAllClaims = 1 << 17 // beyond it, a pool gets only claimsOfEach
	claimsOfEach = 8
)

// weight returns how much a subscription to some paths counts against the limits.
func weight(paths []string) int {
	bytes := 0
	for _, path := range paths {
		bytes += len(path) + 32 // for its root in the index
	}
	return 1 + bytes/BytesPerUnit
}

// Uses returns how much the subscriptions of each user count against the limits, and their sum.
func (t *Table) Uses() (byUser map[string]int, all int) {
	byUser = map[string]int{}
	for s := range t.All() {
		w := weight(s.Selection.Paths)
		byUser[s.User] += w
		all += w
	}
	return byUser, all
}

// makeRoom returns an error unless a user's subscriptions may grow. At a limit it first evicts subscriptions that are
// abandoned and have nothing unread, except the one to keep.
func (t *Table) makeRoom(user string, growth int, keep *Subscription, at Place) error {
	byUser, all := t.Uses()
	own := byUser[user]
	fits := func() bool { return growth <= 0 || own+growth <= MaxOfUser && all+growth <= MaxOfCluster }
	if fits() {
		return nil
	}
	for _, s := range t.sorted() {
		_, unread := s.Unread()
		helps := s.User == user || own+growth <= MaxOfUser
		if s == keep || unread || !helps || at.Time-s.Used < AbandonedAfter {
			continue
		}
		t.remove(s)
		all -= weight(s.Selection.Paths)
		if s.User == user {
			own -= weight(s.Selection.Paths)
		}
		if fits() {
			return nil
		}
	}
	owner, limit := "the cluster", MaxOfCluster
	if own+growth > MaxOfUser {
		owner, limit = cmp.Or(user, "the anonymous user"), MaxOfUser
	}
	return fmt.Errorf("%w: %s has reached its limit of %d subscriptions: remove some with 'grove nats consumer remove'",
		sdk.CodeBadArguments, owner, limit)
}
