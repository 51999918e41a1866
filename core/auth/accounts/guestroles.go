package accounts

import (
	"slices"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// An owner can give a role of its space to any account, without asking. That is a guest role. It adds its grants, and takes
// nothing from the account outside that space: no right, no default, and no room for other roles.

// guestRolesAfter returns the guest roles of an account after a request. The account is as it was before.
func (e *edit) guestRolesAfter(a *account, r *access.Request) []string {
	guest := slices.Clone(a.GuestRoles)
	for _, role := range r.Roles {
		switch {
		case e.caller.Admin, a.Space != "":
			guest = without(guest, []string{role})
		case slices.Contains(a.Roles, role), slices.Contains(guest, role), spaceOfRole(role) == "":
		case e.at.Level.Has(feature.SpaceBounds):
			guest = append(guest, role)
		}
	}
	return without(guest, r.RemoveRoles)
}

// guestRolesOf returns the guest roles behind a credential. A provider's user has none.
func guestRolesOf(t *Table, c credential) []string {
	if a := t.accounts[c.account]; a != nil {
		return a.GuestRoles
	}
	return nil
}

// InTeam reports whether an administrator or a provider has given a client a role in a space, or the client is a service
// account. The client then has no share in the rules outside spaces.
func InTeam(t *Table, who []sdk.Identity) bool { return IsService(who) || hasGrants(t, who, false) }

// isGuest reports whether a guest role grants a client something.
func isGuest(t *Table, who []sdk.Identity) bool { return hasGrants(t, who, true) }

// hasGrants reports whether the guest roles of a client, or else its other roles, have a grant.
func hasGrants(t *Table, who []sdk.Identity, asGuest bool) bool {
	return slices.ContainsFunc(who, func(id sdk.Identity) bool {
		c, ok := t.credentials[id.ID]
		return ok && id.Scheme == sdk.SchemeCredential && slices.ContainsFunc(t.rolesOf(c), func(name string) bool {
			return t.roles[name] != nil && len(t.roles[name].Grants) > 0 && slices.Contains(guestRolesOf(t, c), name) == asGuest
		})
	})
}

// guestRank returns the place of the first guest role of a space behind a credential. It returns -1 if the account is more
// than a guest there.
func guestRank(t *Table, c credential, space *access.Space) int {
	guest := guestRolesOf(t, c)
	rank := slices.IndexFunc(guest, func(role string) bool { return spaceOfRole(role) == space.Name })
	appointed := func(role string) bool { return spaceOfRole(role) == space.Name && !slices.Contains(guest, role) }
	if rank >= 0 && slices.ContainsFunc(t.rolesOf(c), appointed) {
		return -1
	}
	return rank
}
