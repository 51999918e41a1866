package doctor

import (
	"cmp"

	"github.com/grove-coordination/grove/core"
)

// checkHolders names the users that are near their limits, and the space that fills a store that is nearly full.
func checkHolders(found *Findings, h core.Holders) {
	if isNear(h.Sessions.Amount, h.Sessions.Limit) {
		found.warn("users", "see them in the console, or raise session.max_per_user", "%s has %d sessions, and a user may have %d", userOf(h.Sessions), h.Sessions.Amount, h.Sessions.Limit)
	}
	const revoke = "ask the user to revoke them, or end them all with 'grove user remove'"
	full := isNear(h.Data, h.Space.Limit)
	switch leases := h.LeaseBytes; {
	case isNear(h.Leases.Amount, h.Leases.Limit):
		found.warn("users", revoke, "%s has %d leases, and a user may have %d", userOf(h.Leases), h.Leases.Amount, h.Leases.Limit)
	case isNear(leases.Amount, leases.Limit):
		found.warn("users", revoke, "the leases of %s take %d KiB, and those of a user may take %d", userOf(leases), leases.Amount>>10, leases.Limit>>10)
	}
	if full && h.Space.Amount >= h.Data/10 {
		space := "a space"
		if h.Space.Name != "" {
			space = "the space " + h.Space.Name + " of " + cmp.Or(h.SpaceOwner, "no owner")
		}
		found.warn("users", "grove space list", "%s fills the store most: it has %d of %d KiB", space, h.Space.Amount>>10, h.Data>>10)
	}
}

// isNear reports whether an amount has reached four fifths of its limit, if it has one.
func isNear(amount, limit int64) bool { return limit > 0 && amount >= limit-limit/5 }

func userOf(h core.Holder) string { return cmp.Or(h.Name, "a user") }

// withoutNames returns the holders for a caller that may not see the names of others.
func withoutNames(h core.Holders) core.Holders {
	h.Sessions.Name, h.Leases.Name, h.LeaseBytes.Name, h.Space.Name, h.SpaceOwner = "", "", "", "", ""
	return h
}
