package login

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

// namedUsers admits a provider's user with ProviderUser.OnlyIfNamed, and finds out when that no longer holds.
type namedUsers struct {
	cfg *Config

	mu      sync.Mutex           // guards expires
	expires map[string]time.Time // of the last token of each user that this member has admitted
}

// isNamed reports whether an ACL, a link or the list of superusers has a user.
func (n *namedUsers) isNamed(user string) bool {
	id := sdk.Identity{Scheme: sdk.SchemeSASL, ID: user}
	return n.cfg.IsSuper(id) ||
		store.Get(n.cfg.Store, func(s *fsm.State) bool { return tree.NamesUser(s.Tree, user) || accounts.Linked(s.Accounts, id) != "" })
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
