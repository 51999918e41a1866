package fsm

import (
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// teamSpaces implements tree.Spaces with the accounts and the users of leases.
type teamSpaces struct{ state *State }

func (t teamSpaces) RootOf(path string) string { return accounts.TeamRoot(t.state.Accounts, path) }

func (t teamSpaces) CreatesInSpaceBelow(who []sdk.Identity, path string) bool {
	return accounts.CreatesInSpaceBelow(t.state.Accounts, who, path)
}

// hosts reports whether a lease is the client's own, and another user has attached nodes to it. Its nodes in the spaces of
// teams are then guests: they take no right from the client.
func (t teamSpaces) hosts(who []sdk.Identity, lease int64) bool {
	s := t.state
	return s.Holdings.IsShared(lease) && s.Holdings.UserOfLease(lease) == s.leaseHolder(who)
}

// isGuest reports whether a node on such a lease is a guest, at which the limit of the client's token has a permission.
func (t teamSpaces) isGuest(who []sdk.Identity, path string, perm sdk.Perm) bool {
	return t.RootOf(path) != "" && accounts.LimitsAllow(t.state.Accounts, who, path, perm)
}

// MayEvict leaves out clients without an account. Many of them look alike, so a stranger could end a team's lock.
func (t teamSpaces) MayEvict(who []sdk.Identity, lease int64, path string) bool {
	return t.hosts(who, lease) && accounts.CredentialOf(who) != "" && t.isGuest(who, path, sdk.PermDelete)
}

// KeepsLease reports whether the lease at a path is the client's own, and only guests break etcd's rule that the client may
// write all its keys below a root.
func (s *State) KeepsLease(who []sdk.Identity, root sdk.KeyRoot, path string) bool {
	const puts = sdk.PermWrite | sdk.PermCreate
	lease, _ := tree.LeaseAt(s.Tree, path)
	t := teamSpaces{s}
	return s.Level.Has(feature.SpaceBounds) && t.hosts(who, lease.ID) && tree.EveryLeased(s.Tree, lease.ID, func(node string) bool {
		most, _ := s.Accounts.Rights(who, node)
		return most&puts != 0 || !sdk.Below(node, string(root)) || t.isGuest(who, node, puts)
	})
}

// MayAbandon lets the user of a lease end it after an owner has taken a role away. The user could also let it run out. The
// limit of a token still holds, and etcd's users keep etcd's rule.
func (t teamSpaces) MayAbandon(who []sdk.Identity, lease int64, path string) bool {
	user := t.state.Holdings.UserOfLease(lease)
	return t.RootOf(path) != "" && accounts.LoggedIn(who, user) && !accounts.IsOfKeys(user) &&
		accounts.LimitsAllow(t.state.Accounts, who, path, sdk.PermDelete)
}
