package fsm

import (
	"github.com/grove-coordination/grove/core/backup/leap"
	"github.com/grove-coordination/grove/core/state/feature"
)

// Zxids rise by one with each transaction. As in ZooKeeper, they also jump ahead when a leader begins its term, which begins
// an epoch. The upper bits of an epoch's first zxid are the leader's wall clock. So a cluster that goes back to earlier data
// uses no zxid twice, whether it was restored from a backup, runs on a copy of an old data folder or starts with an empty
// one. A client that has seen a zxid which the present history lacks has read a replaced history; see feed.Window.Replaced.

// epochAfter returns the zxid after which the next epoch begins at the level of the state; see leap.Epoch.
func (s *State) epochAfter(last, before, now int64) int64 {
	if !s.Level.Has(feature.SmallLeaps) {
		return leap.EpochByLargeSteps(last, now)
	}
	return leap.Epoch(last, before, now)
}

// beginEpoch moves the zxid above all that this cluster can have used, and above seen, which clients may know from
// elsewhere. The feed reports a gap to a reader with a zxid in between. While the cluster follows an ensemble, beginEpoch
// does nothing.
func (s *State) beginEpoch(seen int64) { s.beginEpochSince(seen, s.Time) }

// beginEpochSince is beginEpoch for a cluster that has applied nothing since a time.
func (s *State) beginEpochSince(seen, before int64) {
	if s.Migration.Follows() {
		return
	}
	begin := s.epochAfter(max(s.Zxid, seen), before, s.Time)
	s.Feed.BeginEpoch(s.Zxid, begin)
	s.Zxid = begin
}

// RestoreTerms is the number of terms that a restored cluster skips at least. Patroni distrusts a server with a lower term
// than it has seen. The number is part of the log's format.
const RestoreTerms = 1_000_000

// enterTerm begins an epoch at the first record of a leader's term. After a restore the feed begins anew, so that every
// reader gets a gap: it may have learned of changes that were undone. No digest covers the feed, so this needs no level.
// before is the time of the previous entry.
func (s *State) enterTerm(term uint64, before int64) {
	if s.InTerm(term) {
		return
	}
	restored := s.followsRestore(term)
	s.Term = term
	s.beginEpochSince(0, before)
	if restored {
		s.Feed.Forget(s.Zxid)
		s.restartSubscriptions()
	}
	if restored && s.Level.Has(feature.RestoredRevisions) {
		s.leapRevisions()
	}
}

// InTerm reports whether the epoch of a term has begun. It is always true at a level without epochs.
func (s *State) InTerm(term uint64) bool { return !s.Level.Has(feature.Epochs) || s.Term == term }
