// Package share has what the limits of all ports have in common: who owns something, how much of a pool one owner may take,
// and how a refusal and the list of uses name it. The package has no goroutines.
package share

import (
	"fmt"

	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// Owner is a user, or the clients at one address that have no user. Only one field is set.
type Owner struct{ User, Address string }

// OwnerOf returns the owner of a client. The user comes from access.UserOf, and may be "".
func OwnerOf(user, address string) Owner {
	if user != "" {
		return Owner{User: user}
	}
	return Owner{Address: address}
}

// String returns the owner as the subject of a sentence.
func (o Owner) String() string {
	if o.User != "" {
		return "the user " + o.User
	}
	return "the address " + o.Address
}

// Limit returns how much of a pool an owner may have: two thirds of what the others leave, rounded up.
func Limit(held, free int) int { return (2*(held+free) + 2) / 3 }

// LimitError refuses an owner one more of something.
type LimitError struct {
	Owner       Owner
	What        string // in the plural, as in "watches"
	Held, Limit int    // of the owner
	Total       int    // the limit of all owners together
}

// Error names the owner and its limit.
func (e *LimitError) Error() string {
	return fmt.Sprintf("%v has %d %s, and its limit is now %d of the %d at this port", e.Owner, e.Held, e.What, e.Limit, e.Total)
}

// Report collects the uses of one resource, by user. It keeps the fullest of each user, and of all clients without one.
type Report map[string]usage.Use

// Add notes what an owner has, unless that is nothing.
func (r Report) Add(owner Owner, held, limit int) {
	use := usage.Use{User: owner.User, Amount: int64(held), Limit: int64(limit)}
	if use.Ratio() > r[owner.User].Ratio() {
		r[owner.User] = use
	}
}

// Uses returns the uses, in no order.
func (r Report) Uses(resource usage.Resource) (uses []usage.Use) {
	for _, use := range r {
		use.Resource = resource
		uses = append(uses, use)
	}
	return uses
}
