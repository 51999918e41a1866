package tree

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// KeyClients is the identity by which ACLs name the clients of etcd's keys. The ACL of a private root names only it. etcd's
// frontend has its own copy.
var KeyClients = sdk.Identity{Scheme: schemeSASL, ID: "etcd-frontend"}

// KeyRoles is Roles that say who the clients of etcd's keys are.
type KeyRoles interface {
	// ChoosesKeyClients reports whether, at a path, KeyClients means every client that roles allow.
	ChoosesKeyClients(path string) bool
}

// NamesKeyClients reports whether an ACL has an entry for KeyClients.
func NamesKeyClients(acl []sdk.ACL) bool {
	return slices.ContainsFunc(acl, func(entry sdk.ACL) bool { return entry.Identity == KeyClients })
}

// leftToRoles is the effective ACL of most private keys, which so needs no allocation.
var leftToRoles = sdk.OpenACL()

// EffectiveACL returns an ACL as it counts at a path: where roles choose the clients of the keys, world:anyone replaces
// KeyClients. So the caller must ask the roles too, and must not change the result or give it to a node.
func EffectiveACL(roles Roles, acl []sdk.ACL, path string) []sdk.ACL {
	if !NamesKeyClients(acl) {
		return acl
	}
	keyRoles, ok := roles.(KeyRoles)
	switch {
	case !ok || !keyRoles.ChoosesKeyClients(path):
		return acl
	case len(acl) == 1 && acl[0].Perms == sdk.PermAll:
		return leftToRoles
	}
	acl = slices.Clone(acl)
	for i := range acl {
		if acl[i].Identity == KeyClients {
			acl[i].Identity = sdk.Anyone
		}
	}
	return acl
}

// PermitsAt works like Permits, with the effective ACL at a path and with PermitsListed. The caller must ask the roles too.
func PermitsAt(roles Roles, acl []sdk.ACL, who []sdk.Identity, path string, perm sdk.Perm) bool {
	return Permits(acl, who, perm) ||
		NamesKeyClients(acl) && Permits(EffectiveACL(roles, acl, path), nil, perm) || PermitsListed(acl, who, path, perm)
}
