package doctor

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

const (
	maxNamedOwners = 3          // of each resource
	hiddenName     = "(hidden)" // replaces the name of an owner
)

// checkUses names the users and spaces that have reached four fifths of a limit at any member.
func checkUses(found *Findings, uses []usage.Use) {
	for _, use := range usage.Fullest(uses, maxNamedOwners) {
		if !use.NearLimit() {
			continue
		}
		amounts := fmt.Sprintf("%d of %d", use.Amount, use.Limit)
		if use.Resource.InBytes() && use.Limit >= 100<<10 {
			amounts = fmt.Sprintf("%d of %d KiB", use.Amount>>10, use.Limit>>10)
		}
		advice := "'grove usage' shows more, and 'grove manual limits' what happens at the limit"
		if use.Space == hiddenName || use.User == hiddenName {
			advice = "grove doctor, with the login of that owner or of an administrator"
		}
		found.warn("users", advice,
			"%s is at %d %% of its limit of %s: %s", ownerOfUse(use), int(100*use.Ratio()), use.Resource, amounts)
	}
}

func ownerOfUse(use usage.Use) string {
	switch {
	case use.Space == hiddenName:
		return "a space"
	case use.User == hiddenName:
		return "a user"
	case use.Space != "":
		return "the space " + use.Space
	case use.User != "":
		return "the user " + use.User
	}
	return "what belongs to no user or space"
}

// checkLargestSpace names the space that fills a store that is nearly full.
func checkLargestSpace(found *Findings, h core.Holders) {
	store := usage.Use{Amount: h.Data, Limit: h.Space.Limit}
	if store.NearLimit() && h.Space.Amount >= h.Data/10 {
		space := "a space"
		if h.Space.Name != "" {
			space = "the space " + h.Space.Name + " of " + cmp.Or(h.SpaceOwner, "no owner")
		}
		found.warn("users", "grove space list", "%s is the largest in the store: it has %d of %d KiB", space, h.Space.Amount>>10, h.Data>>10)
	}
}

// hideOwners removes the names of users and spaces from the holders, and from a copy of the uses.
func (a *Accounts) hideOwners() {
	a.Holders.Space.Name, a.Holders.SpaceOwner = "", ""
	a.NearLimit = slices.Clone(a.NearLimit)
	for i := range a.NearLimit {
		use := &a.NearLimit[i]
		use.User, use.Space = replaced(use.User, hiddenName), replaced(use.Space, hiddenName)
	}
}

// RedactedFor works like Redacted, but keeps the name of a user, and those of the spaces among its own uses at one member.
// It adds such uses that are near their limits, because a member reports only its fullest.
func (p Probe) RedactedFor(user string, own []usage.Use) Probe {
	shown := p.Redacted()
	if p.Error != "" {
		return shown
	}
	for i, use := range p.Accounts.NearLimit {
		ofSpace := use.Space != "" && slices.ContainsFunc(own, func(u usage.Use) bool { return u.Space == use.Space })
		if ofSpace || user != "" && use.User == user {
			shown.Accounts.NearLimit[i] = use
		}
	}
	for _, use := range own {
		if use.NearLimit() && !slices.Contains(shown.Accounts.NearLimit, use) {
			shown.Accounts.NearLimit = append(shown.Accounts.NearLimit, use)
		}
	}
	return shown
}
