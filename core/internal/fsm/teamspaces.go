package fsm

import (
	"slices"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// teamSpaces implements tree.Spaces with the accounts and the users of leases.
type teamSpaces struct{ state *State }

func (t teamSpaces) RootOf(path string) string { return accounts.TeamRoot(t.state.Accounts, path) }

func (t teamSpaces) CreatesInSpaceBelow(who []sdk.Identity, path string) bool {
	return accounts.CreatesInSpaceBelow(t.state.Accounts, who, path)
}

// MayAttach keeps the nodes of a space off an open lease whose user has no role for them, and could not end it afterwards.
// A lease that is older than the space and has no account may be the team's own, from before its programs logged in.
func (t teamSpaces) MayAttach(who []sdk.Identity, lease int64, path string) bool {
	s, root := t.state, t.RootOf(path)
	if root == "" || sdk.IsSuper(who) {
		return true
	}
	user := s.Holdings.UserOfLease(lease)
	if accounts.LoggedIn(who, user) {
		return true
	}
	_, acl, stat, _ := s.Tree.Get(leasePath(lease))
	namesWriter := func(entry sdk.ACL) bool {
		return entry.Perms&sdk.PermWrite != 0 && slices.Contains(who, entry.Identity) &&
			(entry.Scheme == sdk.SchemeDigest || access.UserOf([]sdk.Identity{entry.Identity}) != "")
	}
	if slices.ContainsFunc(acl, namesWriter) {
		return true
	}
	granted, known := accounts.GrantedTo(s.Accounts, user, path)
	older := stat.Czxid < s.Accounts.SpacesAdded[root]
	opened := known && !older && !accounts.IsOfKeys(user) // beside a space, an account's lease is open only at its request
	return granted&^sdk.PermRead != 0 || opened || !known && older
}

// MayAbandon lets the user of a lease end it after an owner has taken a role away. The user could also let it run out. The
// limit of a token still holds, and etcd's users keep etcd's rule.
func (t teamSpaces) MayAbandon(who []sdk.Identity, lease int64, path string) bool {
	user := t.state.Holdings.UserOfLease(lease)
	return t.RootOf(path) != "" && accounts.LoggedIn(who, user) && !accounts.IsOfKeys(user) &&
		accounts.LimitsAllow(t.state.Accounts, who, path, sdk.PermDelete)
}
