package subscriptions

import (
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/sdk"
)

// rootIndex finds the subscriptions of a changed node. A change costs one lookup for each ancestor of its node, however many
// subscriptions are behind there.
type rootIndex struct {
	byPath  map[rootKey]*root
	longest int // no path is longer
}

type rootKey struct {
	path       string
	everywhere bool // the changes of spaces below the path count too
}

// root holds what the subscriptions of one subtree share.
type root struct {
	last  int64 // no change in the subtree has a higher zxid
	count int   // of the subscriptions
	idle  map[*Subscription]struct{}
}

func newRootIndex() rootIndex { return rootIndex{byPath: map[rootKey]*root{}} }

// add adds the roots of a subscription. Nothing is known of the changes up to a zxid in a new root.
func (x *rootIndex) add(s *Subscription, zxid int64) {
	for _, path := range s.Roots {
		key := rootKey{path, s.Everywhere}
		r := x.byPath[key]
		if r == nil {
			r = &root{last: zxid, idle: map[*Subscription]struct{}{}}
			x.byPath[key] = r
			x.longest = max(x.longest, len(path))
		}
		r.count++
	}
	x.setIdle(s, s.Idle)
}

func (x *rootIndex) remove(s *Subscription) {
	for _, path := range s.Roots {
		key := rootKey{path, s.Everywhere}
		r := x.byPath[key]
		delete(r.idle, s)
		r.count--
		if r.count == 0 {
			delete(x.byPath, key)
		}
	}
}

func (x *rootIndex) setIdle(s *Subscription, idle bool) {
	s.Idle = idle
	for _, path := range s.Roots {
		if r := x.byPath[rootKey{path, s.Everywhere}]; idle {
			r.idle[s] = struct{}{}
		} else {
			delete(r.idle, s)
		}
	}
}

// End returns a position after all changes that a subscription may get.
func (t *Table) End(s *Subscription) sdk.Position {
	last := int64(0)
	for _, path := range s.Roots {
		last = max(last, t.roots.byPath[rootKey{path, s.Everywhere}].last)
	}
	return sdk.PositionAfter(last)
}

// Changed takes a change of the change log, and moves the idle subscriptions of its node to its transaction.
//
// A change in a space concerns only the roots in that space, so that one team's writes do not wake the subscriptions of all
// other teams to "/". The roots of a subscription therefore include the spaces below its paths that it may read.
func (t *Table) Changed(path string, zxid int64, spaces *accounts.Table) {
	if len(t.byID) == 0 {
		return
	}
	shortest := 0
	if space := spaces.SpaceOf(path); space != nil {
		shortest = len(space.Path)
	}
	for end := 1; end <= min(len(path), t.roots.longest); end++ {
		if end > 1 && end < len(path) && path[end] != '/' {
			continue
		}
		t.changedBelow(t.roots.byPath[rootKey{path[:end], true}], zxid)
		if end >= shortest {
			t.changedBelow(t.roots.byPath[rootKey{path[:end], false}], zxid)
		}
	}
}

func (t *Table) changedBelow(r *root, zxid int64) {
	if r == nil {
		return
	}
	r.last = zxid
	for s := range r.idle { // the order does not matter
		t.roots.setIdle(s, false)
		s.Next = sdk.Position{Zxid: zxid}
		t.Notify(s.ID)
	}
}

// setRoots gives a subscription the roots that fit its paths and some rights. A frontend's subscription has no rights.
func (t *Table) setRoots(s *Subscription, rights *readable, at Place) {
	everywhere := rights.Admin || len(rights.Keys) > 0
	roots := slices.Clone(s.Selection.Paths)
	if !everywhere {
		for _, path := range s.Selection.Paths {
			roots = append(roots, below(rights.spaces, path)...)
		}
	}
	slices.Sort(roots)
	roots = slices.Compact(roots)
	if everywhere == s.Everywhere && slices.Equal(roots, s.Roots) {
		return
	}
	t.roots.remove(s)
	s.Roots = roots
	s.Everywhere = everywhere
	t.roots.add(s, at.Position.Zxid-1)
}
