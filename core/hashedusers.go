package core

import (
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

// maxSearchedEntries limits the ACL entries that HashedUsers looks at, because writes wait meanwhile.
const maxSearchedEntries = 20_000

// HashedUsers returns the sorted names of the accounts and of the users of the configuration for which an ACL has the
// hash of a password. That password opens the node even after the user has got another. The hashes of superusers do not
// count. It looks at the first 20,000 entries of distinct ACLs.
func (n *Node) HashedUsers() []string {
	isAccount := make(map[string]bool) // by user
	n.store.View(func(s *fsm.State) {
		tree.EachACLEntry(s.Tree, maxSearchedEntries, func(entry sdk.ACL) {
			if entry.Scheme == sdk.SchemeDigest && !n.cfg.isSuper(entry.Identity) {
				user := entry.Identity.Shown().ID
				_, isAccount[user] = s.Accounts.Passwords(user)
			}
		})
	})
	maps.DeleteFunc(isAccount, func(user string, is bool) bool { return !is && (n.cfg.HasFileUser == nil || !n.cfg.HasFileUser(user)) })
	return slices.Sorted(maps.Keys(isAccount))
}
