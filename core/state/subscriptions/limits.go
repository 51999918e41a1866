package subscriptions

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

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
func (t *Table) Uses() (byUser map[string]int, all int) { return maps.Clone(t.useOf), t.use }

// count adds to the use of a user.
func (t *Table) count(user string, growth int) {
	t.use += growth
	t.useOf[user] += growth
	if t.useOf[user] == 0 {
		delete(t.useOf, user)
	}
}

// abandoned returns the subscriptions that are abandoned and have nothing unread, by their IDs.
func (t *Table) abandoned(at Place) (list []*Subscription) {
	for s := range t.All() {
		if _, unread := s.Unread(); !unread && at.Time-s.Used >= AbandonedAfter {
			list = append(list, s)
		}
	}
	slices.SortFunc(list, byID)
	return list
}

// makeRoom returns an error unless a user's subscriptions may grow. At a limit it first evicts abandoned subscriptions,
// except the one to keep.
func (t *Table) makeRoom(user string, growth int, keep *Subscription, at Place) error {
	fitsUser := func() bool { return t.useOf[user]+growth <= MaxOfUser }
	fits := func() bool { return growth <= 0 || fitsUser() && t.use+growth <= MaxOfCluster }
	if fits() {
		return nil
	}
	for _, s := range t.abandoned(at) {
		if s != keep && (s.User == user || fitsUser()) {
			t.remove(s)
		}
		if fits() {
			return nil
		}
	}
	owner, limit := "the cluster", MaxOfCluster
	if !fitsUser() {
		owner, limit = cmp.Or(user, "the anonymous user"), MaxOfUser
	}
	return fmt.Errorf("%w: %s has reached its limit of %d subscriptions: remove some with 'grove nats consumer remove'",
		sdk.CodeBadArguments, owner, limit)
}
