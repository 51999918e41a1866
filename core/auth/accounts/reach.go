package accounts

import (
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// reach has the grants of all roles behind a credential in one list, because every request looks through them.
type reach struct {
	version uint64 // Table.rolesVersion when the list was made
	admin   bool
	grants  []reachedGrant
	keys    []sdk.KeyPerm
}

type reachedGrant struct {
	path    string
	perms   sdk.Perm
	owner   bool // of an owner role
	inSpace bool // so a path below it needs no search for its space
}

// lazyReach holds the reach of a credential. The first request after a change of the roles makes it, under the read lock.
// It follows from the table, so it is the same on all members, whenever they make it.
type lazyReach = atomic.Pointer[reach]

// newLogin returns the entry for a credential of an account; token is nil for a password or a link.
func newLogin(account string, token *token) credential {
	return credential{account: account, token: token, reach: new(lazyReach)}
}

// reachOf returns what the roles behind a credential grant.
func (t *Table) reachOf(c *credential) *reach {
	if r := c.reach.Load(); r != nil && r.version == t.rolesVersion {
		return r
	}
	r := &reach{version: t.rolesVersion}
	for _, name := range t.rolesOf(*c) {
		if IsOfKeys(name) {
			t.addKeysOf(name, r)
		}
		if r.admin = r.admin || name == access.AdminRole; t.roles[name] == nil {
			continue
		}
		for _, g := range t.roles[name].Grants {
			r.grants = append(r.grants, reachedGrant{g.Path, sdk.Perm(g.Perms), isOwnerRole(name), t.SpaceOf(g.Path) != nil})
		}
	}
	r.keys = disjoint(r.keys)
	c.reach.Store(r)
	return r
}
