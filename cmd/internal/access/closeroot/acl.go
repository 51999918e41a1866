package closeroot

import (
	"slices"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// readOnly is the ACL that 'grove init' of 0.9.0 and earlier has given to the root.
var readOnly = []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}

// publicPerms returns the permissions that an ACL gives to everyone.
func publicPerms(acl []sdk.ACL) (perms sdk.Perm) {
	for _, entry := range acl {
		if entry.Identity == sdk.Anyone {
			perms |= entry.Perms
		}
	}
	return perms
}

// closed returns an ACL in which world:anyone has no permissions. That entry stays, because it lets a user list the way to
// the user's spaces.
func closed(acl []sdk.ACL) []sdk.ACL {
	acl = slices.Clone(acl)
	for i := range acl {
		if acl[i].Identity == sdk.Anyone {
			acl[i].Perms = 0
		}
	}
	return acl
}

// inheritable lists the ACLs that a node can have from the root.
type inheritable [][]sdk.ACL

// inheritableFrom returns no ACL for a root that is closed, or that everyone may change. Applications choose the open ACL
// themselves, so a node with that ACL need not have inherited it.
func inheritableFrom(root []sdk.ACL) inheritable {
	if publicPerms(root) != sdk.PermRead {
		return nil
	}
	return inheritable{withoutKeyClients(root), readOnly}
}

// has reports whether an ACL is inheritable.
func (all inheritable) has(acl []sdk.ACL) bool {
	acl = withoutKeyClients(acl)
	return slices.ContainsFunc(all, func(open []sdk.ACL) bool { return slices.Equal(acl, open) })
}

// hasClosed reports whether an ACL is the closed form of an inheritable ACL.
func (all inheritable) hasClosed(acl []sdk.ACL) bool {
	acl = withoutKeyClients(acl)
	return slices.ContainsFunc(all, func(open []sdk.ACL) bool { return slices.Equal(acl, closed(open)) })
}

// withoutKeyClients removes the entry that the etcd port adds to the inherited ACL of its root.
func withoutKeyClients(acl []sdk.ACL) []sdk.ACL {
	return slices.DeleteFunc(slices.Clone(acl), func(entry sdk.ACL) bool { return entry.Identity == tree.KeyClients })
}
