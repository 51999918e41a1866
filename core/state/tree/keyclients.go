package tree

import (
	"slices"
	"strings"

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

// IsAnonymousKeyClient reports whether etcd's port has admitted a client without asking who it is. The frontend says so with
// the identity world:anyone. That client still has KeyClients, because leases and rules name it, and it may have logged in.
func IsAnonymousKeyClient(who []sdk.Identity) bool {
	return slices.Contains(who, sdk.Anyone) && slices.Contains(who, KeyClients)
}

// Without returns the other identities of a client. The list that it gets stays as it is.
func Without(who []sdk.Identity, unwanted sdk.Identity) []sdk.Identity {
	return slices.DeleteFunc(slices.Clone(who), func(id sdk.Identity) bool { return id == unwanted })
}

// restricts reports whether entries for KeyClients give a client no permission on nodes.
func restricts(roles Roles, who []sdk.Identity) bool {
	if !IsAnonymousKeyClient(who) {
		return false
	}
	level, ok := roles.(interface{ RestrictsAnonymous() bool })
	return ok && level.RestrictsAnonymous()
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
	if NamesKeyClients(acl) && restricts(roles, who) {
		who = Without(who, KeyClients)
	}
	return Permits(acl, who, perm) ||
		NamesKeyClients(acl) && Permits(EffectiveACL(roles, acl, path), nil, perm) || PermitsListed(acl, who, path, perm)
}

// A member marks a client whose certificate its configuration lists for a root of keys. The mark is an identity, so that it
// reaches Apply with each write. Its scheme is world, so it counts as no login, and no ACL can name it.

// afterRoot separates the root from the name in a mark. No path contains it.
const afterRoot = "//"

// ListedMark returns the mark of a certificate that is listed for a root, by its common name.
func ListedMark(root, name string) sdk.Identity {
	return sdk.Identity{Scheme: schemeWorld, ID: root + afterRoot + name}
}

// IsListedMark reports whether an identity is a result of ListedMark.
func IsListedMark(id sdk.Identity) bool {
	return id.Scheme == schemeWorld && strings.Contains(id.ID, afterRoot)
}

// WithoutListedMarks returns the other identities of a client. The list that it gets stays as it is.
func WithoutListedMarks(who []sdk.Identity) []sdk.Identity {
	if !slices.ContainsFunc(who, IsListedMark) {
		return who
	}
	return slices.DeleteFunc(slices.Clone(who), IsListedMark)
}

// PermitsListed reports whether a client is listed for the keys at a path, and an ACL gives KeyClients one of the
// permissions. As at etcd's port, such a client changes neither an ACL nor the root itself, and without an account it
// reads a key whatever its ACL says. The caller must ask the roles too.
func PermitsListed(acl []sdk.ACL, who []sdk.Identity, path string, perm sdk.Perm) bool {
	at := slices.IndexFunc(who, IsListedMark)
	if at < 0 {
		return false
	}
	root, _, _ := strings.Cut(who[at].ID, afterRoot)
	if path == root {
		perm &= sdk.PermRead
	}
	_, isKey := sdk.KeyRoot(root).Key(path)
	hasAccount := slices.ContainsFunc(who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential })
	if isKey && !hasAccount && perm&sdk.PermRead != 0 {
		return true
	}
	grants := func(entry sdk.ACL) bool { return entry.Identity == KeyClients && entry.Perms&perm&^sdk.PermAdmin != 0 }
	return sdk.Below(path, root) && slices.ContainsFunc(acl, grants)
}
