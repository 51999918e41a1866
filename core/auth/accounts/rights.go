package accounts

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

var _ tree.Roles = (*Table)(nil)

// Rights implements tree.Roles. As a rule it does not allocate, except for the nodes of the history and of quotas.
func (t *Table) Rights(who []sdk.Identity, path string) (most, least sdk.Perm) {
	if t.Changes == 0 {
		return sdk.PermAll, 0
	}
	if sdk.Below(path, sdk.GroveRoot) || sdk.Below(path, sdk.ZooKeeperRoot) {
		if IsStream(who) { // AllRights would not tell it when it loses one of these nodes
			return 0, 0
		}
		return t.rightsOnOwnNode(who, path)
	}
	return t.rightsOnData(who, path)
}

// rightsOnData is Rights without the rules for Grove's own nodes.
func (t *Table) rightsOnData(who []sdk.Identity, path string) (most, least sdk.Perm) {
	return t.rightsBy(who, path, true)
}

// rightsBy is rightsOnData. Without the ranges of keys, the rights also hold below the path, except in spaces there.
func (t *Table) rightsBy(who []sdk.Identity, path string, ranges bool) (most, least sdk.Perm) {
	limit, granted, inSpace, owner := sdk.PermAll, sdk.Perm(0), false, false
	for i := range who {
		if who[i].Scheme == sdk.SchemeSuper {
			granted = sdk.PermAll
		}
		if who[i].Scheme != sdk.SchemeCredential {
			continue
		}
		c, ok := t.credentials[who[i].ID]
		if !ok {
			return 0, 0
		}
		if l := c.limit(); l != nil {
			limit &= grantedBy(l.Grants, path)
		}
		r := t.reachOf(&c)
		if r.admin {
			granted, least = sdk.PermAll, sdk.PermAll
		}
		if ranges && len(r.keys) > 0 {
			inRanges := sdk.KeyPermsAt(r.keys, path)
			granted |= inRanges
			if t.keysByRoles && !HasOwnAccount(who) { // no ACL can name etcd's users, so roles alone decide what they read
				least |= inRanges & sdk.PermRead
			}
		}
		for j := range r.grants {
			if g := &r.grants[j]; sdk.Below(path, g.path) {
				granted, inSpace, owner = granted|g.perms, inSpace || g.inSpace, owner || g.owner
			}
		}
	}
	if granted != sdk.PermAll && (inSpace || t.SpaceOf(path) != nil) {
		limit &= granted
	}
	if owner {
		least |= sdk.PermAdmin
	}
	return limit, least & limit
}

// grantedBy returns all permissions that some grants give at a path.
func grantedBy(grants []access.Grant, path string) (perms sdk.Perm) {
	for i := range grants {
		if sdk.Below(path, grants[i].Path) {
			perms |= sdk.Perm(grants[i].Perms)
		}
	}
	return perms
}

// Permits reports whether a client has one of the permissions at a path, where acl decides. For a create or a delete, pass
// the path of the node and the ACL of its parent.
func (t *Table) Permits(acl []sdk.ACL, who []sdk.Identity, path string, perm sdk.Perm) bool {
	return tree.Allows(t, acl, who, path, perm)
}

// LeadsTo implements tree.Roles.
func (t *Table) LeadsTo(who []sdk.Identity, path string) bool {
	for root := range t.Keys {
		if reachesBelow(t.keysOf(who), root, path) {
			return true
		}
	}
	return slices.ContainsFunc(t.grantedPaths(who), func(granted string) bool {
		if !sdk.Below(granted, path) {
			return false
		}
		most, _ := t.Rights(who, granted)
		return most != 0
	})
}

// grantedPaths returns the paths in the roles and the limits of a client.
func (t *Table) grantedPaths(who []sdk.Identity) (paths []string) {
	add := func(grants []access.Grant) {
		for _, g := range grants {
			paths = append(paths, g.Path)
		}
	}
	for _, c := range t.credentialsOf(who) {
		if l := c.limit(); l != nil {
			add(l.Grants)
		}
		for _, g := range t.reachOf(&c).grants {
			paths = append(paths, g.path)
		}
	}
	return paths
}

// HomeOf returns the only space in which a client may write, or nil. Of the spaces where it is a guest, only the first
// counts, and only if it writes in no other. So no owner can take an account's home from it. The home of a
// service account is always its space.
func (t *Table) HomeOf(who []sdk.Identity) (home *access.Space) {
	if space := t.spaceOfAccount(ServiceOf(who)); space != nil {
		return space
	}
	var last *access.Space
	var homeRank int
	for _, c := range t.credentialsOf(who) {
		for _, g := range t.reachOf(&c).grants {
			writes := g.perms &^ sdk.PermRead
			if l := c.limit(); !g.inSpace || writes == 0 || l != nil && !overlaps(l.Grants, g.path, writes) {
				continue
			}
			space := t.SpaceOf(g.path)
			if space == last || space == home {
				continue
			}
			last = space
			if rank := guestRank(t, c, space); home == nil || rank < homeRank {
				home, homeRank = space, rank
			} else if rank < 0 {
				return nil
			}
		}
	}
	return home
}

// overlaps reports whether some grants give one of the permissions at a path or below it.
func overlaps(grants []access.Grant, path string, perms sdk.Perm) bool {
	return slices.ContainsFunc(grants, func(g access.Grant) bool {
		return sdk.Perm(g.Perms)&perms != 0 && (sdk.Below(g.Path, path) || sdk.Below(path, g.Path))
	})
}

// credentialsOf returns the credentials of a client that still hold.
func (t *Table) credentialsOf(who []sdk.Identity) (list []credential) {
	for _, id := range who {
		if c, ok := t.credentials[id.ID]; ok && id.Scheme == sdk.SchemeCredential {
			list = append(list, c)
		}
	}
	return list
}

// AllRights returns what Rights says of every node outside Grove's own, in the shortest form.
func (t *Table) AllRights(who []sdk.Identity) sdk.Rights {
	paths := append(t.grantedPaths(who), "/")
	for path := range t.spaces.byPath {
		paths = append(paths, path)
	}
	slices.Sort(paths)
	var all sdk.Rights
	sum := fnv.New64a()
	listed := map[string]sdk.Perm{}
	for _, path := range slices.Compact(paths) {
		above, found := sdk.Perm(0), false
		for at := path; at != "" && !found; at, _ = sdk.SplitPath(at) {
			above, found = listed[at]
		}
		if most, _ := t.rightsBy(who, path, false); !found || most != above {
			listed[path] = most
			all.Subtrees = append(all.Subtrees, sdk.SubtreePerm{Path: path, Perms: most})
			sum.Write(binary.BigEndian.AppendUint32([]byte(path), uint32(most)))
		}
	}
	all.Keys = t.keysOf(who)
	for _, k := range all.Keys {
		fmt.Fprintf(sum, "%q%q%d", k.Root, k.Span, k.Perms)
	}
	all.Admin = t.Valid(who) && (sdk.IsSuper(who) || t.standing(who).admin)
	if all.Admin {
		sum.Write([]byte("admin"))
	}
	// A removal closes private keys and hides unread changes, even from an owner whose Subtrees stay the same.
	// A stream stores its version, and learns of removals from AllStreams.
	all.SpaceRemoved = lastRemoval(t.spaces.former, all)
	if all.SpaceRemoved != 0 && !all.Admin && !IsStream(who) {
		fmt.Fprint(sum, "removed", all.SpaceRemoved)
	}
	all.Version = sum.Sum64() | 1
	return all
}

// lastRemoval returns the zxid of the last removal of a space in which some rights may allow to read, or 0.
func lastRemoval(former []formerSpace, rights sdk.Rights) int64 {
	for _, f := range slices.Backward(former) {
		opens := func(s sdk.SubtreePerm) bool { return s.Perms&sdk.PermRead != 0 && sdk.Below(s.Path, f.Path) }
		hasKeys := func(k sdk.KeyPerm) bool {
			return sdk.Below(f.Path, string(k.Root)) || sdk.Below(string(k.Root), f.Path)
		}
		if rights.At(f.Path)&sdk.PermRead != 0 || slices.ContainsFunc(rights.Subtrees, opens) ||
			slices.ContainsFunc(rights.Keys, hasKeys) {
			return f.Until
		}
	}
	return 0
}

// HasRight reports whether a client has a right of operators.
func (t *Table) HasRight(who []sdk.Identity, right access.Right) bool {
	return t.Valid(who) && (sdk.IsSuper(who) || t.roleWithRight(who, right) != "")
}

// roleWithRight returns the role that gives a client a right, or "" if none does or the limit of its token lacks the right.
func (t *Table) roleWithRight(who []sdk.Identity, right access.Right) (found string) {
	for _, c := range t.credentialsOf(who) {
		if l := c.limit(); l != nil && !slices.Contains(l.Rights, right) {
			return ""
		}
		for _, name := range t.rolesOf(c) {
			if role := t.roles[name]; name == access.AdminRole || role != nil && slices.Contains(role.Rights, right) {
				found = name
			}
		}
	}
	return found
}

// Caller describes a client. Its Rights are those that HasRight reports.
func (t *Table) Caller(who []sdk.Identity) access.Caller {
	var caller access.Caller
	if !t.Valid(who) {
		return caller
	}
	for _, c := range t.credentialsOf(who) {
		caller.Accounts, caller.Roles = merged(caller.Accounts, []string{c.account}, nil), merged(caller.Roles, t.rolesOf(c), nil)
		caller.GuestRoles = append(caller.GuestRoles, without(guestRolesOf(t, c), caller.GuestRoles)...)
		caller.OldPassword = caller.OldPassword || c.old || c.token != nil && t.credentials[c.token.Parent].old
		if c.token != nil && (caller.Token == nil || c.token.Limit != nil) {
			caller.Token = &c.token.Token
		}
	}
	for _, right := range access.AllRights() {
		if t.HasRight(who, right) {
			caller.Rights = append(caller.Rights, right)
		}
	}
	if caller.Token != nil && caller.Token.Limit != nil {
		return caller
	}
	caller.Admin = sdk.IsSuper(who)
	for _, role := range caller.Roles {
		if isOwnerRole(role) && t.roles[role] != nil {
			caller.Owns = append(caller.Owns, spaceOfRole(role))
		}
	}
	return caller
}
