package fsm

import (
	"slices"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// The feed has every change. A frontend that passes changes on must not show more than its clients could read in the tree.
// So a change is marked as private unless everybody could read the node at that time, and no closing has followed: the owner
// may have changed the ACL because of the node's earlier data.

// IsPrivate reports whether an ACL keeps anybody from reading.
func IsPrivate(acl []sdk.ACL) bool { return !tree.Permits(acl, nil, sdk.PermRead) }

// MarkPrivate marks, in a transaction from the feed, the changes of nodes that were closed since, and all changes in
// spaces. The feed shares its list of changes with all readers, so MarkPrivate marks a copy unless the list is one already.
// It reports whether the list is a copy now.
func (s *State) MarkPrivate(t *sdk.Transaction, copied bool) bool {
	open := t.Zxid > s.closings.last() || t.Zxid == s.Feed.Last()
	if open && !s.Accounts.HasSpaces() {
		return copied
	}
	for j := range t.Changes {
		c := &t.Changes[j]
		inSpace := s.InSpace(c.Path, t.Zxid)
		if !inSpace && (c.Private || open || !s.closings.has(c.Path, t.Zxid)) {
			continue
		}
		if !copied {
			t.Changes, copied = slices.Clone(t.Changes), true
		}
		t.Changes[j].Private, t.Changes[j].InSpace = true, inSpace
	}
	return copied
}

// InSpace reports whether a change with a zxid belongs to a space, also to one that was removed since.
func (s *State) InSpace(path string, zxid int64) bool {
	return s.Accounts.SpaceOf(path) != nil || s.Accounts.WasInSpace(path, zxid)
}

// inferPrivate marks the changes in a feed that was saved without marks. A change is public only if its node is public and
// has had the same ACL ever since.
func (s *State) inferPrivate() {
	s.Feed.Mark(func(zxid int64, c *sdk.Change) bool {
		_, acl, stat, ok := s.Tree.Get(c.Path)
		return !ok || stat.Aversion != 0 || stat.Czxid > zxid || IsPrivate(acl)
	})
}
