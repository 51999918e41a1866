package holdings

import (
	"fmt"
	"iter"
	"maps"

	"github.com/grove-coordination/grove/core/auth/accounts"
)

const (
	// MaxUserLeases is the number of leases that one user may have.
	MaxUserLeases = 1_000_000
	// UserShare divides the capacity for data into what the leases of one user may take.
	UserShare = 10
	// GroupShare does that for a group of users; see accounts.GroupOf.
	GroupShare = 2

	// Anyone has the leases of all clients without a user. They are many, so it has only the limit of a group.
	Anyone = "world:anyone"
)

func (t *Table) addLeaseBytes(use *Use, bytes int64) {
	use.LeaseBytes += bytes
	group := accounts.GroupOf(use.User)
	if group == "" || use.User == Anyone {
		return
	}
	t.groups[group] += bytes
	if t.groups[group] == 0 {
		delete(t.groups, group)
	}
}

// Groups yields the groups of users that have leases, with the bytes of those, in any order.
func (t *Table) Groups() iter.Seq2[string, int64] { return maps.All(t.groups) }

// WhyNoLease returns the limit that keeps a user from getting one more lease, or "". A capacity of 0 limits no bytes.
func (t *Table) WhyNoLease(user string, capacity int64) string {
	switch use, group := t.Of(user), accounts.GroupOf(user); {
	case user == Anyone:
		if capacity > 0 && use.LeaseBytes >= capacity/GroupShare {
			return "the leases of clients without a login take half of the memory for data, which is their limit: log in, or revoke some"
		}
	case use.Leases >= MaxUserLeases:
		return fmt.Sprintf("%s has %d leases, which is the limit of a user: revoke some", user, use.Leases)
	case capacity == 0:
	case use.LeaseBytes >= capacity/UserShare:
		return fmt.Sprintf("the %d leases of %s take a tenth of the memory for data, which is the limit of a user: revoke some", use.Leases, user)
	case t.groups[group] >= capacity/GroupShare:
		return fmt.Sprintf("the leases of the users %s* take half of the memory for data, which is their limit: revoke some", group)
	}
	return ""
}
