package fsm

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// aclLog remembers the ACLs of the private changes in the feed. It is not replicated or saved, and decides no write. It has
// an entry only where the ACL differs from that of the private change before. It shares the ACLs with the tree.
type aclLog struct {
	after   int64 // it knows the transactions after this zxid
	entries []aclEntry
}

// aclEntry has the ACL of the private changes from one on.
type aclEntry struct {
	zxid  int64
	index int // of the change in its transaction
	acl   []sdk.ACL
}

// aclEntryCost is the memory of an aclEntry, and also of an entry of an ACL without its text.
const aclEntryCost = 40

// trim drops the entries of the changes up to a zxid.
func (l *aclLog) trim(floor int64) {
	for len(l.entries) > 1 && l.entries[1].zxid <= floor {
		l.entries[0], l.entries = aclEntry{}, l.entries[1:]
		l.after = max(l.after, l.entries[0].zxid)
	}
}

// note records the ACL of a private change, and returns the bytes that this takes.
func (l *aclLog) note(zxid int64, index int, acl []sdk.ACL) (bytes int64) {
	if last := len(l.entries) - 1; last >= 0 && slices.Equal(l.entries[last].acl, acl) {
		return 0
	}
	l.entries = append(l.entries, aclEntry{zxid, index, acl})
	return aclEntryCost
}

// noteReaders records who may see a private change of the feed, and returns the bytes that this takes.
func (s *State) noteReaders(e *tree.Effect, index int) (bytes int64) {
	readers := readersOf(e)
	bytes = s.acls.note(s.Zxid, index, readers)
	if e.Kind == sdk.ACLChanged {
		s.closings.applied.add(e.Path, closing{zxid: s.Zxid, acl: e.ACL}, s.Feed.RetainedFloor())
		bytes += aclEntryCost*int64(len(readers)) + closingBytes(e.Path)
	}
	return bytes
}

// trimReaders frees what the state has kept for the changes that the feed no longer has.
func (s *State) trimReaders() {
	floor := s.Feed.RetainedFloor()
	s.acls.trim(floor)
	s.closings.applied.trim(floor)
}

// find returns the ACL of a private change, or nil if it is unknown.
func (l *aclLog) find(zxid int64, index int) []sdk.ACL {
	next := sort.Search(len(l.entries), func(i int) bool {
		return cmp.Or(cmp.Compare(l.entries[i].zxid, zxid), cmp.Compare(l.entries[i].index, index)) > 0
	})
	if zxid <= l.after || next == 0 {
		return nil
	}
	return l.entries[next-1].acl
}

// ACLOf returns who could read a private change of the feed, or nil if that is unknown.
func (s *State) ACLOf(zxid int64, index int) []sdk.ACL { return s.acls.find(zxid, index) }

// AppliedAfter returns the zxid after which this server has applied the transactions itself. The feed has no ACLs and no
// details of earlier ones.
func (s *State) AppliedAfter() int64 { return s.loaded }

// Horizon returns the zxid before which the state knows too little about changes to give them to a reader: it has forgotten
// an epoch, a space or a closing.
func (s *State) Horizon() int64 {
	return max(s.Feed.Horizon(), s.Accounts.FormerFloor(), s.closings.forgotten())
}

// NextHorizon returns a zxid that Horizon may reach after many further epochs or closings, however short the change log is.
// A reader that needs earlier changes for long must copy them.
func (s *State) NextHorizon() int64 {
	return max(feed.NextHorizon(s.Feed), s.closings.applied.nextForgotten())
}

// manyKept is the number of changes at which KeepReadable makes room for all. Growing in steps allocates five times as much.
const manyKept = 256

// KeepReadable removes, from a transaction of the feed, the changes that some identities may not read. It changes a copy,
// because the feed shares its changes with all readers. It reports false if it cannot tell for one of them, or if a
// later ACL hides a change at or below whole, which may be empty; see sdk.Following.WholeBelow. aclOf works like ACLOf.
func (s *State) KeepReadable(t *sdk.Transaction, who []sdk.Identity, whole string, aclOf func(int64, int) []sdk.ACL) (known bool) {
	if sdk.IsSuper(who) {
		return true
	}
	var kept []sdk.Change
	var note *sdk.Note // only for a reader who may read a change in full
	for i, c := range t.Changes {
		if len(kept) == manyKept {
			kept = slices.Grow(kept, len(t.Changes)-i)
		}
		acl := func() []sdk.ACL { return aclOf(t.Zxid, i) }
		switch s.Visibility(s.Accounts, who, &c, t.Zxid, acl, t.Zxid) {
		case Unknown:
			return false
		case HiddenLater:
			if whole != "" && sdk.Below(c.Path, whole) {
				return false
			}
		case ShownWithoutPrevious:
			c.Previous = nil
			kept = append(kept, c)
		case Shown:
			kept = append(kept, c)
			note = t.Note
		}
	}
	t.Note = note
	if t.Changes = kept; len(kept) == 0 {
		*t = sdk.Transaction{Zxid: t.Zxid} // a progress mark says nothing of the writer
	}
	return true
}

// Visibility says whether a reader gets a change.
type Visibility uint8

// The values of Visibility.
const (
	Unknown              Visibility = iota // it depends on an ACL that this server does not know
	Hidden                                 // the reader could not read the node then, or lacks a role now
	HiddenLater                            // a later ACL has shut the reader out
	ShownWithoutPrevious                   // the reader learns of a delete or an ACL, and may not read the data
	Shown
)

// Visibility says whether a reader who is no superuser gets a change with a zxid. The reader's credential is in a table.
// aclThen returns what ACLOf does for the change. Only the closings from the zxid since on count.
func (s *State) Visibility(t *accounts.Table, who []sdk.Identity, c *sdk.Change, zxid int64, aclThen func() []sdk.ACL, since int64) Visibility {
	most, least := t.Rights(who, c.Path)
	if most&sdk.PermRead == 0 || t.WasInSpace(c.Path, zxid) {
		return Hidden
	} else if least&sdk.PermRead != 0 {
		return Shown
	}
	_, now, stat, exists := s.Tree.Get(c.Path)
	var then []sdk.ACL // nil for a public change, and permits all
	if c.Private {
		// A node that this transaction has replaced passes the test, but its private delete does not.
		if then = aclThen(); then == nil && exists && stat.Aversion == 0 && stat.Czxid <= zxid && c.Kind != sdk.Deleted {
			then = now
		}
		if then == nil {
			return Unknown
		}
	}
	if !tree.PermitsAt(t, then, who, c.Path, sdk.PermRead) {
		return Hidden
	}
	can, known := tree.PermitsAt(t, now, who, c.Path, sdk.PermRead), true
	if can {
		can, known = s.closings.permit(t, who, c.Path, since)
	}
	switch {
	case can:
		return Shown
	case c.Kind == sdk.Deleted || c.Kind == sdk.ACLChanged:
		return ShownWithoutPrevious
	case !known:
		return Unknown
	}
	return HiddenLater
}

// ShutsOut reports whether the new ACL of a private change of an ACL keeps a reader out, or is unknown. readers is what
// ACLOf returns for the change.
func ShutsOut(t *accounts.Table, who []sdk.Identity, path string, readers []sdk.ACL) bool {
	acl := newACLOf(readers)
	return acl == nil || !tree.PermitsAt(t, acl, who, path, sdk.PermRead)
}

// readersOf returns the ACL that says who may see a change. A client that loses a node by a change of its ACL must learn
// that. An empty entry, which permits nothing, divides the new ACL from the former.
func readersOf(e *tree.Effect) []sdk.ACL {
	if e.Kind != sdk.ACLChanged {
		return e.ACL
	}
	return slices.Concat(e.ACL, []sdk.ACL{{}}, e.FormerACL)
}

// newACLOf returns a copy of the new ACL in a result of readersOf, or nil if it is unknown.
func newACLOf(readers []sdk.ACL) (acl []sdk.ACL) {
	for _, entry := range readers[:max(slices.Index(readers, sdk.ACL{}), 0)] {
		entry.Scheme, entry.ID = strings.Clone(entry.Scheme), strings.Clone(entry.ID) // they would keep a whole block in memory
		acl = append(acl, entry)
	}
	return acl
}

// MarkShutOut leaves Change.Private set only for the changes of ACLs that hide a node's earlier values from a reader who is
// no superuser. The lists of changes must come from KeepReadable, which has copied them.
func MarkShutOut(s *State, transactions []sdk.Transaction, who []sdk.Identity) {
	for _, t := range transactions {
		for i := range t.Changes {
			c := &t.Changes[i]
			c.Private = c.Kind == sdk.ACLChanged && isShutOut(s, who, c.Path, t.Zxid)
		}
	}
}

// isShutOut reports whether an ACL from a zxid on has kept a reader from a node. If that ACL is unknown, it
// uses the present one.
func isShutOut(s *State, who []sdk.Identity, path string, zxid int64) bool {
	if _, least := s.Accounts.Rights(who, path); least&sdk.PermRead != 0 {
		return false
	}
	permitted, known := s.closings.permit(s.Accounts, who, path, zxid)
	_, now, _, _ := s.Tree.Get(path)
	return known && !permitted || !tree.PermitsAt(s.Accounts, now, who, path, sdk.PermRead)
}
