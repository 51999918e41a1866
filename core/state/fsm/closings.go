package fsm

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// A closing is a change of an ACL after which not everybody may read the node. It hides the earlier changes of its path from
// those whom it shuts out, whatever happens to the node later.

const (
	// maxClosingBytes bounds the closings that only the files of the change log have. The window bounds its own.
	maxClosingBytes = 16 << 20
	// closingCost is counted for a closing beside its path and its ACL.
	closingCost = 160
	// maxACLsOfPath is the number of different ACLs that Closings keeps for one path. Earlier ones become unknown.
	maxACLsOfPath = 64
)

// Closings is an index of the closings in a part of the change log. It is not replicated or saved, and decides no write.
type Closings struct {
	byPath    map[string][]closing // oldest first; of closings with equal ACLs only the last
	queue     []queuedClosing      // all closings, oldest first
	bytes     int64
	lastACL   *sdk.ACL // the first entry of the ACL that bytes has counted last
	last      int64    // the zxid of the newest
	forgotten int64    // it lacks closings up to this zxid
}

type closing struct {
	zxid int64
	acl  []sdk.ACL // nil: unknown
}

type queuedClosing struct {
	zxid, cost int64
	path       string
}

// add records the newest closing. While the index is too large, it forgets the oldest, but none after floor.
func (x *Closings) add(path string, newest closing, floor int64) {
	if x.byPath == nil {
		x.byPath = make(map[string][]closing)
	}
	path = strings.Clone(path)
	list := slices.DeleteFunc(x.byPath[path], func(c closing) bool { return slices.Equal(c.acl, newest.acl) })
	if len(list) > maxACLsOfPath {
		list = slices.Delete(list, 0, 1)
		list[0].acl = nil
	}
	cost := closingBytes(path)
	if len(newest.acl) > 0 && &newest.acl[0] != x.lastACL { // the tree shares equal ACLs
		cost, x.lastACL = cost+tree.ACLBytes(newest.acl), &newest.acl[0]
	}
	x.byPath[path], x.queue = append(list, newest), append(x.queue, queuedClosing{newest.zxid, cost, path})
	x.last, x.bytes = newest.zxid, x.bytes+cost
	x.trim(floor)
}

// closingBytes returns the memory of a closing without its ACL.
func closingBytes(path string) int64 { return closingCost + int64(len(path)) }

// trim forgets the oldest closings while the index is too large, but none after floor.
func (x *Closings) trim(floor int64) {
	for x.bytes > maxClosingBytes && x.queue[0].zxid <= floor {
		x.forgetOldest()
	}
}

// nextForgotten returns the zxid up to which the index will forget first, or 0 while it is less than half full.
func (x *Closings) nextForgotten() int64 {
	if x.bytes <= maxClosingBytes/2 {
		return 0
	}
	return x.queue[len(x.queue)/2].zxid
}

func (x *Closings) forgetOldest() {
	oldest := x.queue[0]
	x.queue[0], x.queue, x.bytes = queuedClosing{}, x.queue[1:], x.bytes-oldest.cost
	list := x.byPath[oldest.path]
	if len(list) == 0 || list[0].zxid > oldest.zxid { // a later closing has replaced it
		return
	}
	if x.forgotten = oldest.zxid; len(list) == 1 {
		delete(x.byPath, oldest.path)
	} else {
		x.byPath[oldest.path] = slices.Delete(list, 0, 1)
	}
}

// AddFrom records the closings of transactions up to a zxid, and forgets none after floor. aclOf works like State.ACLOf.
func (x *Closings) AddFrom(transactions []sdk.Transaction, aclOf func(zxid int64, index int) []sdk.ACL, until, floor int64) {
	for _, t := range transactions {
		for i := range t.Changes {
			if c := &t.Changes[i]; c.Kind == sdk.ACLChanged && c.Private && t.Zxid <= until {
				x.add(c.Path, closing{zxid: t.Zxid, acl: newACLOf(aclOf(t.Zxid, i))}, floor)
			}
		}
	}
}

// AddBetween records the closings that another index has after one zxid and up to another, without their ACLs.
func (x *Closings) AddBetween(other *Closings, after, until, floor int64) {
	for _, c := range other.queue {
		if after < c.zxid && c.zxid <= until {
			x.add(c.path, closing{zxid: c.zxid}, floor)
		}
	}
}

// since returns the closings of a path at a zxid or later.
func (x *Closings) since(path string, zxid int64) []closing {
	if zxid > x.last {
		return nil
	}
	list := x.byPath[path]
	for len(list) > 0 && list[0].zxid < zxid {
		list = list[1:]
	}
	return list
}

// closingLog has the closings of the whole change log.
type closingLog struct {
	applied  Closings  // after until
	earlier  *Closings // up to until; it never changes
	until    int64
	complete bool // earlier has the closings of the files, and not only those of the window
}

// resetClosings indexes the closings of a new feed.
func (s *State) resetClosings() {
	s.closings = closingLog{earlier: new(Closings), until: s.Feed.Last()}
	unknown := func(int64, int) []sdk.ACL { return nil }
	for after, some := s.Feed.Floor(), make([]sdk.Transaction, 256); after < s.Feed.Last(); {
		count := s.Feed.Continue(after, some)
		s.closings.earlier.AddFrom(some[:count], unknown, s.Feed.Last(), s.Feed.Floor())
		after = some[count-1].Zxid
	}
}

// LacksClosings reports whether a reader of the files needs SetEarlierClosings before it gets the changes after a zxid.
func (s *State) LacksClosings(after int64) bool {
	return !s.closings.complete && after < s.closings.until
}

// WasClosed reports whether a path was closed at a zxid or later.
func (s *State) WasClosed(path string, zxid int64) bool { return s.closings.has(path, zxid) }

// LastClosing returns the zxid of the newest closing.
func (s *State) LastClosing() int64 { return s.closings.last() }

// EarlierClosings returns the closings that the state did not apply itself, and the zxid at which they end.
func (s *State) EarlierClosings() (earlier *Closings, until int64) {
	return s.closings.earlier, s.closings.until
}

// SetEarlierClosings replaces those closings with an index that covers the files too.
func (m *Machine) SetEarlierClosings(x *Closings) { m.closings.earlier, m.closings.complete = x, true }

// last returns the zxid of the newest closing.
func (l *closingLog) last() int64 { return max(l.applied.last, l.earlier.last) }

// forgotten returns the zxid up to which closings are missing.
func (l *closingLog) forgotten() int64 { return max(l.applied.forgotten, l.earlier.forgotten) }

// has reports whether a path was closed at a zxid or later.
func (l *closingLog) has(path string, zxid int64) bool {
	return len(l.applied.since(path, zxid)) > 0 || len(l.earlier.since(path, zxid)) > 0
}

// permit reports whether all closings of a path, at a zxid or later, let some identities read. If that depends on an unknown
// ACL, it returns false twice.
func (l *closingLog) permit(roles tree.Roles, who []sdk.Identity, path string, zxid int64) (permitted, known bool) {
	known = true
	for _, list := range [...][]closing{l.applied.since(path, zxid), l.earlier.since(path, zxid)} {
		for _, c := range list {
			if len(who) == 0 || !tree.PermitsAt(roles, c.acl, who, path, sdk.PermRead) {
				return false, true
			}
			known = known && c.acl != nil
		}
	}
	return known, known
}
