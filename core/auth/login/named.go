package login

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// namedUsers admits a provider's user with ProviderUser.OnlyIfNamed, and finds out when that no longer holds.
type namedUsers struct {
	cfg *Config

	mu      sync.Mutex           // guards the maps
	expires map[string]time.Time // of the last token of each user that this member has admitted
	foundAt map[string]string    // the node whose ACL has last named a user, which spares the next search
}

// isNamed reports whether an ACL, a link or the list of superusers has a user. With spaces, only some ACLs count.
func (n *namedUsers) isNamed(user string) bool {
	id := sdk.Identity{Scheme: sdk.SchemeSASL, ID: user}
	var settled, inACL bool
	n.cfg.Store.View(func(s *fsm.State) {
		inACL = tree.NamesUser(s.Tree, user)
		settled = accounts.Linked(s.Accounts, id) != "" || inACL && (!s.Accounts.HasSpaces() || s.Holdings.Of(user).Leases > 0)
	})
	return n.cfg.IsSuper(id) || settled || inACL && n.isNamedOutsideSpaces(user)
}

// admitsUsers reports whether the ACL of a node admits the users that it names. Those that a team writes do not: in its
// space, of its rules and history, and of its leases.
func admitsUsers(s *fsm.State, path string) bool {
	withoutRole, _ := s.Accounts.Rights(nil, path)
	return withoutRole != 0 && !sdk.Below(path, sdk.LeasesRoot)
}

// isNamedOutsideSpaces reports whether the ACL of a node that admitsUsers names a user. It holds the state for short steps.
func (n *namedUsers) isNamedOutsideSpaces(user string) bool {
	search := tree.UserSearch{User: user}
	n.mu.Lock()
	path, known := n.foundAt[user]
	n.mu.Unlock()
	stillNames := func(s *fsm.State) bool {
		_, acl, _, _ := s.Tree.Get(path)
		return search.IsIn(acl) && admitsUsers(s, path)
	}
	if known && store.Get(n.cfg.Store, stillNames) {
		return true
	}
	var paths []string
	for done := false; !done && len(paths) == 0; {
		n.cfg.Store.View(func(s *fsm.State) {
			paths, done = search.Step(s.Tree)
			paths = slices.DeleteFunc(paths, func(path string) bool { return !admitsUsers(s, path) })
		})
	}
	if len(paths) == 0 {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.foundAt[user] = paths[0]
	return true
}

// admit reports whether a user may log in.
func (n *namedUsers) admit(user *ProviderUser) bool {
	if !n.isNamed(user.Name) {
		n.cfg.CatchUp() // the ACL may be a moment old
		if !n.isNamed(user.Name) {
			return false
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if user.Expires.After(n.expires[user.Name]) {
		n.expires[user.Name] = user.Expires
	}
	return true
}

// Unnamed returns the identities of the providers' users that have logged in here only because something named them, and
// that nothing names any more. It returns each once, and the caller revokes them.
func (c *Checker) Unnamed() (identities []sdk.Identity) {
	n, now := &c.named, c.cfg.Now()
	n.mu.Lock()
	maps.DeleteFunc(n.expires, func(_ string, at time.Time) bool { return at.Before(now) })
	maps.DeleteFunc(n.foundAt, func(user, _ string) bool { return n.expires[user].IsZero() })
	users := slices.Collect(maps.Keys(n.expires))
	n.mu.Unlock()
	users = slices.DeleteFunc(users, n.isNamed)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, user := range users {
		delete(n.expires, user)
		identities = append(identities, sdk.Identity{Scheme: sdk.SchemeSASL, ID: user})
	}
	return identities
}
