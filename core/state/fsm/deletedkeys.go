package fsm

import (
	"math"
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/deletedkeys"
	"github.com/grove-coordination/grove/core/state/feature"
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
// their ACLs. The deletions before the feed count as unknown, unless the root shows no use of permissions.
func (s *State) inferDeletedKeys() {
	for path, revision := range tree.CountedRoots(s.Tree) {
		s.inferDeletedKeysOf(s.keyRoot(path), revision)
	}
}

func (s *State) inferDeletedKeysOf(root deletedkeys.Root, newest int64) {
	before, revision := newest, int64(0) // the revisions before the feed, and after the last change that it has
	usesPermissions := s.Accounts.Version() > 0 || s.hasPrivateKeys(root.Path)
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
				usesPermissions = usesPermissions || c.Private
				if c.Kind == sdk.Deleted && c.Private {
					s.deletedKeys.Add(root, deletedkeys.Deletion{Path: c.Path, Revision: revision})
				}
			}
		}
		after = some[count-1].Zxid
	}
	if usesPermissions && s.Feed.Floor() > root.Czxid {
		s.deletedKeys.AddUnknown(root, before)
	}
}

// hasPrivateKeys reports whether a root or any of its keys has a private ACL.
func (s *State) hasPrivateKeys(root sdk.KeyRoot) bool {
	_, acl := tree.NearestACL(s.Tree, string(root))
	view := tree.Keys(s.Tree, root)
	if view == nil || IsPrivate(acl) {
		return true
	}
	readable, _ := view.Readable(nil, sdk.KeyPrefix(""), math.MaxInt)
	return !readable
}

// CheckDeletedKeys says whether a client could read the keys of a read that were deleted after its revision.
func (s *State) CheckDeletedKeys(who []sdk.Identity, root sdk.KeyRoot, read sdk.KeyRead) deletedkeys.Verdict {
	readsUnknown := s.readsUnknownKeys(who, root)
	verdict := s.deletedKeys.Check(s.keyRoot(string(root)), read, func(acl []sdk.ACL, path string) bool {
		if acl == nil {
			return readsUnknown
		}
		return tree.PermitsAt(s.Accounts, acl, who, path, sdk.PermRead) || tree.SpaceAllows(s.Tree, s.Accounts, who, path, sdk.PermRead)
	})
	if verdict.UnknownUntil > 0 && read.Span.Single() && s.hasKeySince(root, read.Span.Start, read.Revision) {
		verdict.UnknownUntil = 0
	}
	return verdict
}

// readsUnknownKeys reports whether a client may read the deleted keys whose ACLs are unknown. Until snapshots have those
// ACLs, every restart loses them. Meanwhile the certificates for which a root is private keep their lists and watches.
func (s *State) readsUnknownKeys(who []sdk.Identity, root sdk.KeyRoot) bool {
	if s.Level.Has(feature.DeletedKeys) || !slices.Contains(who, tree.KeyClients) {
		return false
	}
	_, acl := tree.NearestACL(s.Tree, string(root))
	return IsPrivate(acl) && !tree.IsAnonymousKeyClient(who) && !accounts.HasOwnAccount(who)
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
