package accounts

import (
	"slices"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
)

// Below feature.UserLimits, only the leases of accounts have a limit. So in a cluster whose accounts are that old, a
// program without one may depend on more leases than a user gets. It keeps them, unless it has had an account, and with
// that the limit.

// maxUnlinked is how many former links a table remembers.
const maxUnlinked = 1000

// SparedLeaseLimits reports whether the limits on the leases of users and groups leave a client alone.
func SparedLeaseLimits(t *Table, who []sdk.Identity) bool {
	wasLinked := func(id sdk.Identity) bool { return slices.Contains(t.Unlinked, id) }
	return !t.FirstLevel.Has(feature.UserLimits) && CredentialOf(who) == "" && !slices.ContainsFunc(who, wasLinked)
}

// noteUnlinked remembers which of an account's former links are gone.
func (e *edit) noteUnlinked(former []link) {
	if !e.at.Level.Has(feature.UserLimits) || e.FirstLevel.Has(feature.UserLimits) {
		return
	}
	for _, l := range former {
		_, stays := e.credentials[l.Credential]
		if !stays && !slices.Contains(e.Unlinked, l.Identity) {
			kept := e.Unlinked[max(len(e.Unlinked)+1-maxUnlinked, 0):]
			e.Unlinked = append(slices.Clip(kept), l.Identity)
		}
	}
}
