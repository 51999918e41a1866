package accounts

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// keyPerms is the most that a role of keys grants. It changes no ACL.
const keyPerms = sdk.PermAll &^ sdk.PermAdmin

// IsOfKeys reports whether an account or a role of the table has an access.KeyName. A provider's user has a colon.
func IsOfKeys(name string) bool { return strings.Contains(name, "/") && !strings.Contains(name, ":") }

// HasOwnAccount reports whether a client has logged in to an account that is not one of keys, or with a provider's token.
func HasOwnAccount(who []sdk.Identity) bool {
	return slices.ContainsFunc(who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential && !IsOfKeys(AccountOf(id.ID)) })
}

func isRootRole(role string) bool {
	_, name, _ := access.SplitKeyName(role)
	return name == access.RootName
}

// UserOfKeys returns the account to which a client of a root logs in with a name: one of that root if it counts.
func (t *Table) UserOfKeys(root sdk.KeyRoot, name string) string {
	if full := access.KeyName(root, name); t.Keys[root].Enabled && t.accounts[full] != nil {
		return full
	}
	return name
}

// addKeysOf adds what a role of keys grants to a reach.
func (t *Table) addKeysOf(role string, r *reach) {
	switch root, name, _ := access.SplitKeyName(role); {
	case !t.Keys[root].Enabled:
	case name == access.RootName:
		r.grants = append(r.grants, reachedGrant{path: string(root), perms: keyPerms, inSpace: true})
		r.keys = append(r.keys, sdk.KeyPerm{Root: root, Span: allKeys, Perms: keyPerms})
	case t.roles[role] != nil:
		for _, g := range t.roles[role].Ranges {
			r.keys = append(r.keys, sdk.KeyPerm{Root: root, Span: g.Span(), Perms: sdk.Perm(g.Perms)})
		}
	}
}

// keysOf returns the ranges of a client's roles, as far as the limit of its token allows them. The list must not be changed.
func (t *Table) keysOf(who []sdk.Identity) (keys []sdk.KeyPerm) {
	credentials := t.credentialsOf(who)
	if len(credentials) == 1 && credentials[0].limit() == nil {
		return t.reachOf(&credentials[0]).keys
	}
	for _, c := range credentials {
		keys = append(keys, t.reachOf(&c).keys...)
	}
	for _, c := range credentials {
		if l := c.limit(); l != nil {
			keys = within(keys, l.Grants)
		}
	}
	return disjoint(keys)
}

// hasRanges reports whether ranges can give other rights at a path than below it.
func (t *Table) hasRanges(path string) bool {
	for root, state := range t.Keys {
		if state.Enabled && sdk.Below(path, string(root)) {
			return true
		}
	}
	return false
}

// holdsBelow reports whether a client has a permission at all nodes below a path in a space. No range gives that, because
// not every node is a key.
func (t *Table) holdsBelow(who []sdk.Identity, path string, perm sdk.Perm) bool {
	most, _ := t.rightsBy(who, path, false)
	return most&perm != 0
}

// decidingRange describes how a role of keys gives a permission at a path, or returns "".
func (t *Table) decidingRange(role string, perm sdk.Perm, path string) string {
	var r reach
	if t.addKeysOf(role, &r); len(r.grants) > 0 && sdk.Below(path, r.grants[0].path) && perm&keyPerms != 0 {
		return fmt.Sprintf("the role %s grants all keys", role)
	}
	for i := range r.keys {
		if sdk.KeyPermsAt(r.keys[i:i+1], path)&perm != 0 {
			return fmt.Sprintf("the role %s grants %v", role, t.roles[role].Ranges[i])
		}
	}
	return ""
}
