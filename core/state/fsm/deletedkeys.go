package fsm

import (
	"slices"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// The earlier revisions of a key outlast its node and that node's ACL. So a member remembers the ACLs of deleted keys.

// noteDeletedKey records a change if it deletes a private node among keys whose ACL differs from the ACL of their root.
// A nil ACL is unknown. It may forget the records up to floor, and returns the bytes that the new record takes.
func (s *State) noteDeletedKey(c *sdk.Change, zxid int64, acl []sdk.ACL, floor int64) (bytes int64) {
	if c.Kind != sdk.Deleted || !c.Private {
		return 0
	}
	for root, revision := range tree.CountedRoots(s.Tree) {
		if !sdk.Below(c.Path, root) {
			continue
		}
		if _, ofRoot, _, _ := s.Tree.Get(root); slices.Equal(acl, ofRoot) || acl == nil && IsPrivate(ofRoot) {
			break
		}
		if c.Counted != nil && c.Counted.Revision > 0 {
			revision = c.Counted.Revision
		}
		s.closings.deletedKeys.add(c.Path, closing{zxid, acl, revision}, floor)
		bytes += closingBytes(c.Path)
	}
	return bytes
}

// DeletedKeysShow reports whether a client could read all keys of a span that were deleted after a revision.
func (s *State) DeletedKeysShow(who []sdk.Identity, root sdk.KeyRoot, span sdk.KeySpan, revision int64) bool {
	x := &s.closings.deletedKeys
	if len(x.queue) == 0 {
		return true
	}
	stat, _ := s.Tree.Stat(string(root))
	hides := func(path string) bool {
		return slices.ContainsFunc(x.since(path, stat.Czxid), func(c closing) bool {
			return c.revision > revision && (c.acl == nil || !tree.PermitsAt(s.Accounts, c.acl, who, path, sdk.PermRead))
		})
	}
	if span.Single() {
		return span.Start == "" || !hides(root.Path(span.Start))
	}
	for _, c := range slices.Backward(x.queue) {
		if key, ok := root.Key(c.path); c.zxid < stat.Czxid || ok && c.revision <= revision {
			break
		} else if ok && span.Has(key) && hides(c.path) {
			return false
		}
	}
	return true
}
