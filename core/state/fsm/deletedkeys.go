package fsm

import (
	"github.com/grove-coordination/grove/core/state/deletedkeys"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// keyRoot returns the root of keys that now has a path.
func (s *State) keyRoot(path string) deletedkeys.Root {
	stat, _ := s.Tree.Stat(path)
	return deletedkeys.Root{Path: sdk.KeyRoot(path), Czxid: stat.Czxid}
}

// noteDeletedKey records a change if it deletes a private node among keys. A nil ACL is unknown.
func (s *State) noteDeletedKey(c *sdk.Change, acl []sdk.ACL) {
	if c.Kind != sdk.Deleted {
		return
	}
	s.deletedKeys.Drop(c.Path)
	if !c.Private {
		return
	}
	for root, revision := range tree.CountedRoots(s.Tree) {
		if c.Path == root || !sdk.Below(c.Path, root) {
			continue
		}
		if c.Counted != nil && c.Counted.Revision > 0 {
			revision = c.Counted.Revision
		}
		s.deletedKeys.Add(s.keyRoot(root), deletedkeys.Deletion{Path: c.Path, Revision: revision, ACL: acl})
	}
}

// inferDeletedKeys fills the table for a snapshot that lacks it. The feed tells which deleted keys were private, but not
// their ACLs. Of the deletions before the feed nothing is known.
func (s *State) inferDeletedKeys() {
	for path, revision := range tree.CountedRoots(s.Tree) {
		s.inferDeletedKeysOf(s.keyRoot(path), revision)
	}
}

func (s *State) inferDeletedKeysOf(root deletedkeys.Root, newest int64) {
	before, revision := newest, int64(0) // the revisions before the feed, and after the last change that it has
	for after, some := max(s.Feed.Floor(), root.Czxid), make([]sdk.Transaction, 256); after < s.Feed.Last(); {
		count := s.Feed.Continue(after, some)
		for _, t := range some[:count] {
			for _, c := range t.Changes {
				if c.Path == string(root.Path) || !sdk.Below(c.Path, string(root.Path)) {
					continue
				}
				if c.Counted != nil {
					revision = c.Counted.Revision
					before = min(before, revision-1)
				}
				if c.Kind == sdk.Deleted && c.Private {
					s.deletedKeys.Add(root, deletedkeys.Deletion{Path: c.Path, Revision: revision})
				}
			}
		}
		after = some[count-1].Zxid
	}
	if s.Feed.Floor() > root.Czxid {
		s.deletedKeys.AddUnknown(root, before)
	}
}

// CheckDeletedKeys says whether a client could read the keys of a span that were deleted after a revision.
func (s *State) CheckDeletedKeys(who []sdk.Identity, root sdk.KeyRoot, span sdk.KeySpan, revision int64) deletedkeys.Verdict {
	verdict := s.deletedKeys.Check(s.keyRoot(string(root)), span, revision, func(acl []sdk.ACL, path string) bool {
		return tree.PermitsAt(s.Accounts, acl, who, path, sdk.PermRead) || tree.SpaceAllows(s.Tree, s.Accounts, who, path, sdk.PermRead)
	})
	if verdict.UnknownUntil > 0 && span.Single() && s.hasKeySince(root, span.Start, revision) {
		verdict.UnknownUntil = 0
	}
	return verdict
}

// hasKeySince reports whether a key has existed without a break since a revision.
func (s *State) hasKeySince(root sdk.KeyRoot, name string, revision int64) bool {
	view := tree.Keys(s.Tree, root)
	if view == nil {
		return false
	}
	key, exists := view.Get(name)
	return exists && key.Created <= revision
}
