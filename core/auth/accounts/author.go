package accounts

import (
	"cmp"
	"iter"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Author describes the rights with which a client has written a rule. It names no credential. The zero value is a client
// without an account.
type Author struct {
	Operator bool           `json:"operator,omitempty"` // it had the right rules
	Accounts []string       `json:"accounts,omitempty"`
	Roles    []string       `json:"roles,omitempty"`  // of a provider's user, who has no account that could be asked later
	Limits   []access.Limit `json:"limits,omitempty"` // of its tokens

	// From feature level 5 on, the rule has a copy of what the roles granted, so no later change of them concerns it.
	Fixed  bool           `json:"fixed,omitempty"`
	Admin  bool           `json:"admin,omitempty"`
	Grants []access.Grant `json:"grants,omitempty"`

	Space   string `json:"-"` // the path of the rule's space, or ""
	Written int64  `json:"-"` // the time at which the client wrote the rule
}

// AuthorOf describes a client. It reports false if the client has no account, or if the configuration makes it a superuser.
func (t *Table) AuthorOf(who []sdk.Identity) (a Author, ok bool) {
	for _, c := range t.credentialsOf(who) {
		if ok = true; c.token != nil && c.token.External {
			a.Roles = merged(a.Roles, c.token.Roles, nil)
		} else {
			a.Accounts = merged(a.Accounts, []string{c.account}, nil)
		}
		if l := c.limit(); l != nil {
			a.Limits = append(a.Limits, *l)
		}
	}
	a.Operator = t.HasRight(who, access.RightRules)
	return a, ok && !slices.Contains(who, sdk.Super)
}

// presentRoles returns the roles of an author that is not fixed. It leaves out an account that has taken the author's name,
// and the roles of an author that cannot have had more than its space: no operator, and no administrator with a limit.
func (a *Author) presentRoles(t *Table) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !a.Operator && len(a.Limits) == 0 {
			return
		}
		for _, role := range a.Roles {
			if !yield(role) {
				return
			}
		}
		for _, name := range a.Accounts {
			account := t.accounts[name]
			for i := 0; account != nil && account.Created <= a.Written && i < len(account.Roles); i++ {
				if !yield(account.Roles[i]) {
					return
				}
			}
		}
	}
}

// owns reports whether the author was an owner of the rule's space. Only owners and operators can write such a rule.
func (a *Author) owns() bool { return a.Space != "" && !a.Operator }

// rightsAt returns whether the author counts as an administrator, and what its roles grant at a path.
func (a *Author) rightsAt(t *Table, path string) (admin bool, granted sdk.Perm) {
	if a.Fixed {
		return a.Admin, grantedBy(a.Grants, path)
	}
	if a.owns() && sdk.Below(path, a.Space) {
		granted = sdk.PermAll
	}
	for name := range a.presentRoles(t) {
		admin = admin || name == access.AdminRole
		if role := t.roles[name]; role != nil {
			granted |= grantedBy(role.Grants, path)
		}
	}
	return admin, granted
}

// Fix copies what the author's roles grant now. Its team can read the record of a space's rule, so that keeps no path
// of another space.
func (a *Author) Fix(t *Table) {
	if a.Fixed {
		return
	}
	var grants []access.Grant
	if a.owns() {
		grants = []access.Grant{{Path: a.Space, Perms: access.Perms(sdk.PermAll)}}
	}
	for name := range a.presentRoles(t) {
		a.Admin = a.Admin || name == access.AdminRole
		if role := t.roles[name]; role != nil {
			grants = append(grants, role.Grants...)
		}
	}
	if !a.Admin {
		a.Grants = a.needed(grants)
	}
	a.Limits = slices.Clone(a.Limits)
	for i := range a.Limits {
		a.Limits[i].Grants = a.needed(a.Limits[i].Grants)
	}
	a.Fixed, a.Roles = true, nil
}

// needed returns the grants to read and write that concern the rule, in a fixed order and with each path once.
func (a *Author) needed(all []access.Grant) (grants []access.Grant) {
	byPath := make(map[string]access.Perms)
	for _, g := range all {
		if a.Space == "" || sdk.Below(g.Path, a.Space) || sdk.Below(a.Space, g.Path) {
			byPath[g.Path] |= g.Perms & access.Perms(sdk.PermRead|sdk.PermWrite)
		}
	}
	for path, perms := range byPath {
		if perms != 0 {
			grants = append(grants, access.Grant{Path: path, Perms: perms})
		}
	}
	slices.SortFunc(grants, func(x, y access.Grant) int { return cmp.Compare(x.Path, y.Path) })
	return grants
}

// LeaveSpace drops the grants in a space that was removed, as the roles do. A later space at that path is another team's.
func (a *Author) LeaveSpace(root string) {
	a.Grants = slices.DeleteFunc(a.Grants, func(g access.Grant) bool { return sdk.Below(g.Path, root) })
}

// limitDenies reports whether the limit of one of the author's tokens lacks a permission at a path.
func (a *Author) limitDenies(path string, perm sdk.Perm) bool {
	return slices.ContainsFunc(a.Limits, func(l access.Limit) bool { return grantedBy(l.Grants, path)&perm == 0 })
}

// Sight says what a rule sees of a node.
type Sight int

// What a rule may see.
const (
	SeesNothing Sight = iota
	SeesPublic        // the node if its ACL lets everybody read
	SeesByACL         // the node if its ACL lets the author read
	SeesAll           // the node, whatever its ACL says
)

// Sees returns what the author's rule sees at a path. The right rules includes the nodes that are near a write, which means
// in a space that the write changes.
func (a *Author) Sees(t *Table, path string, near bool) Sight {
	admin, granted := a.rightsAt(t, path)
	limited, inSpace := a.limitDenies(path, sdk.PermRead), t.SpaceOf(path) != nil
	switch {
	case admin && !limited:
		return SeesAll
	case sdk.Below(path, sdk.GroveRoot) || sdk.Below(path, sdk.ZooKeeperRoot): // some of them have the data of spaces
		if most, _ := t.Rights(nil, path); most&sdk.PermRead == 0 {
			return SeesNothing
		}
	case inSpace && (granted&sdk.PermRead != 0 && !limited || near && a.Operator):
		return SeesByACL
	case inSpace:
		return SeesNothing
	}
	if limited {
		return SeesPublic
	}
	return SeesByACL
}

// Fills reports whether the author's rule may write data at a path, and whether it may whatever the node's ACL says.
func (a *Author) Fills(t *Table, path string) (may, anyACL bool) {
	if a.limitDenies(path, sdk.PermWrite) {
		return false, false
	}
	admin, granted := a.rightsAt(t, path)
	return admin || t.SpaceOf(path) == nil || granted&sdk.PermWrite != 0, admin
}
