package history

import (
	"cmp"
	"slices"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// entryCost is what an entry counts beside its data: about what a node and its place in the ledger take in memory, but
// fixed, for it decides what goes.
const entryCost = 256

// ledger is the entries below one policy, oldest first: by zxid, then by path. It is made of the tree and holds nothing
// that the tree does not tell.
type ledger struct {
	Policy
	path  string // that the policy is for
	lines []line // some may be of entries that are gone
	count int    // entries there are
	bytes int64  // of those

	shares map[string]*share // the same entries by their owners, if the keeper has Owners
}

// line is one entry.
type line struct {
	zxid, time int64
	path       string
}

func compareLines(a, b line) int {
	return cmp.Or(cmp.Compare(a.zxid, b.zxid), cmp.Compare(a.path, b.path))
}

// lineOf is what the ledger says of the entry at path.
func lineOf(path string, stat sdk.Stat) line {
	return line{zxid: stat.Czxid, time: stat.Ctime, path: path}
}

// size returns what an entry counts in the bytes of its policy.
func (k *Keeper) size(path string, data []byte, acl []sdk.ACL) int64 {
	if !k.CountsNames {
		return int64(len(data)) + entryCost
	}
	return int64(len(data)) + max(entryCost, int64(len(path))+tree.ACLBytes(acl))
}

// sizeAt returns the size of the entry that the tree has at a path.
func (k *Keeper) sizeAt(t Tree, path string) int64 {
	data, acl, _, _ := t.Get(path)
	return k.size(path, data, acl)
}

// sort puts what was entered since the last time, which is newer than the rest, into order, and drops the lines of entries
// that are gone when they are more than half.
func (l *ledger) sort(t Tree, since int) {
	slices.SortFunc(l.lines[since:], compareLines)
	if len(l.lines) > 2*l.count+smallLedger {
		l.lines = slices.Clip(slices.DeleteFunc(l.lines, func(e line) bool { return !e.there(t) }))
	}
}

// smallLedger is how many lines are never too many.
const smallLedger = 64

// there reports whether the entry is in the tree. Another one may have its path: numbers begin again.
func (e line) there(t Tree) bool {
	stat, ok := t.Stat(e.path)
	return ok && stat.Czxid == e.zxid
}

// skipDeleted drops the first lines while their entries are gone.
func (l *ledger) skipDeleted(t Tree) {
	for len(l.lines) > 0 && !l.lines[0].there(t) {
		l.takeFirst()
	}
}

// takeFirst takes out and returns the first line.
func (l *ledger) takeFirst() line {
	first := l.lines[0]
	l.lines = l.lines[1:]
	return first
}

// excess takes out and returns the line of an entry that the policy does not let stay: one that is too old, or else the
// oldest of the owner that has the most. The caller removes the entry.
func (l *ledger) excess(t Tree, at tree.Stamp, times *tree.Calendar, bytes int64) (line, bool) {
	l.skipDeleted(t)
	if len(l.lines) == 0 {
		return line{}, false
	}
	oldest := l.lines[0]
	age := times.Steady(at.Zxid, at.Time) - times.Steady(oldest.zxid, oldest.time)
	old := l.Age > 0 && age > l.Age.Milliseconds()
	if !old && l.count <= l.Entries && l.bytes <= bytes {
		return line{}, false
	}
	if !old && len(l.shares) > 1 {
		largest := l.largestShare()
		largest.skipDeleted(t)
		if len(largest.lines) > 0 {
			return largest.takeFirst(), true
		}
	}
	return l.takeFirst(), true
}
