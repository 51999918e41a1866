package accounts

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Author describes the logins with which a client has written a rule. It names no credential, so it outlasts passwords and
// tokens. The zero value is a client without an account.
type Author struct {
	Operator bool           `json:"operator,omitempty"` // it had the right rules
	Accounts []string       `json:"accounts,omitempty"`
	Roles    []string       `json:"roles,omitempty"`  // of a provider's user, who has no account that could be asked later
	Limits   []access.Limit `json:"limits,omitempty"` // of its tokens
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

// Sight says what a rule sees of a node.
type Sight int

// What a rule may see.
const (
	SeesNothing Sight = iota
	SeesPublic        // the node if its ACL lets everybody read
	SeesByACL         // the node if its ACL lets the author read
	SeesAll           // the node, whatever its ACL says
)

// Sees returns what the present roles of an author let its rule see at a path. The right rules includes the nodes that are
// near a write, which means in a space that the write changes.
func (t *Table) Sees(a *Author, path string, near bool) Sight {
	admin, operator, granted := false, false, false
	count := func(roles []string) {
		for _, name := range roles {
			admin = admin || name == access.AdminRole
			if role := t.roles[name]; role != nil {
				operator = operator || slices.Contains(role.Rights, access.RightRules)
				granted = granted || grantedBy(role.Grants, path)&sdk.PermRead != 0
			}
		}
	}
	count(a.Roles)
	for _, name := range a.Accounts {
		if account := t.accounts[name]; account != nil {
			count(account.Roles)
		}
	}
	limited := slices.ContainsFunc(a.Limits, func(l access.Limit) bool { return grantedBy(l.Grants, path)&sdk.PermRead == 0 })
	inSpace := t.SpaceOf(path) != nil
	switch {
	case admin && !limited:
		return SeesAll
	case sdk.Below(path, sdk.GroveRoot) || sdk.Below(path, sdk.ZooKeeperRoot): // some of them have the data of spaces
		if most, _ := t.Rights(nil, path); most&sdk.PermRead == 0 {
			return SeesNothing
		}
	case inSpace && (granted && !limited || near && a.Operator && (operator || admin)):
		return SeesByACL
	case inSpace:
		return SeesNothing
	}
	if limited {
		return SeesPublic
	}
	return SeesByACL
}

// Fills reports whether the present roles of an author let its rule write data at a path, and whether they do so whatever
// the node's ACL says.
func (t *Table) Fills(a *Author, path string) (may, anyACL bool) {
	grants := func(grants []access.Grant) bool { return grantedBy(grants, path)&sdk.PermWrite != 0 }
	if slices.ContainsFunc(a.Limits, func(l access.Limit) bool { return !grants(l.Grants) }) {
		return false, false
	}
	roles := slices.Clip(a.Roles)
	for _, name := range a.Accounts {
		if account := t.accounts[name]; account != nil {
			roles = append(roles, account.Roles...)
		}
	}
	if slices.Contains(roles, access.AdminRole) {
		return true, true
	}
	return t.SpaceOf(path) == nil || slices.ContainsFunc(roles, func(name string) bool { return t.roles[name] != nil && grants(t.roles[name].Grants) }), false
}
