package fsm

import (
	"math"

	"github.com/grove-coordination/grove/core/internal/feature"
)

// Zxids rise by one with each transaction. As in ZooKeeper, they also jump ahead when a leader begins its term, which begins
// an epoch. The upper bits of an epoch's first zxid are the leader's wall clock. So a cluster that goes back to earlier data
// uses no zxid twice, whether it was restored from a backup, runs on a copy of an old data folder or starts with an empty
// one. A client that has seen a zxid which the present history lacks has read a replaced history; see feed.Window.Replaced.

const (
	// clockShift leaves 10 bits below a millisecond. No cluster makes a thousand transactions in each millisecond of a
	// term, so zxids do not overtake the clock. They fit into the 53 bits of numbers in JSON.
	clockShift = 10
	// maxClockSkew is how much the clocks of two leaders may differ, as a zxid: one minute.
	maxClockSkew = 60_000 << clockShift
	// largeStep, 199 days as a zxid, is added as often as needed when zxids are further ahead because a clock was wrong.
	// With a small step, a cluster that goes back to the same data twice would use the same zxids again.
	largeStep = 1 << 44
	// maxTime limits the clock, in milliseconds.
	maxTime = 1 << 52
)

// epochAfter returns the zxid after which the next epoch begins, given the last zxid and the time in milliseconds.
func epochAfter(zxid, now int64) int64 {
	begin := min(max(now, 0), maxTime) << clockShift
	switch ahead := zxid - begin; {
	case ahead < 0:
	case ahead < maxClockSkew || zxid > math.MaxInt64-largeStep:
		begin = zxid + 1<<clockShift
	default:
		begin += (ahead/largeStep + 1) * largeStep
	}
	return begin
}

// beginEpoch moves the zxid above all that this cluster can have used, and above seen, which clients may know from
// elsewhere. The feed reports a gap to a reader with a zxid in between. While the cluster follows an ensemble, beginEpoch
// does nothing.
func (s *State) beginEpoch(seen int64) {
	if s.Migration.Follows() {
		return
	}
	begin := epochAfter(max(s.Zxid, seen), s.Time)
	s.Feed.BeginEpoch(s.Zxid, begin)
	s.Zxid = begin
}

// RestoreTerms is the number of terms that a restored cluster skips at least. Patroni distrusts a server with a lower term
// than it has seen. The number is part of the log's format.
const RestoreTerms = 1_000_000

// enterTerm begins an epoch at the first record of a leader's term. After a restore the feed begins anew, so that every
// reader gets a gap: it may have learned of changes that were undone. No digest covers the feed, so this needs no level.
func (s *State) enterTerm(term uint64) {
	if s.InTerm(term) {
		return
	}
	restored := s.followsRestore(term)
	s.Term = term
	s.beginEpoch(0)
	if restored {
		s.Feed.Forget(s.Zxid)
	}
	if restored && s.Level.Has(feature.RestoredRevisions) {
		s.leapRevisions()
	}
}

// InTerm reports whether the epoch of a term has begun. It is always true at a level without epochs.
func (s *State) InTerm(term uint64) bool { return !s.Level.Has(feature.Epochs) || s.Term == term }
