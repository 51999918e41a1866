package fsm

import (
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/txn"
)

// Nodes with a time to live, the feed and the history expire by age. Clients see the leader's wall clock, which may jump,
// so ages are measured with a steady clock, which never does. Each log entry has both times. Package store keeps the steady
// clock running between entries.

// clockTolerance is how far the time that clients see may be from the leader's wall clock, in milliseconds.
const clockTolerance = 100

// SplitClock separates the steady time of an entry from its other records. It returns 0 if the entry has none.
func SplitClock(records []txn.Txn) (rest []txn.Txn, steady int64) {
	if last := len(records) - 1; last >= 0 && records[last].Kind == txn.Clock {
		return records[:last], records[last].Steady
	}
	return records, 0
}

// advanceClocks takes over the times of an entry. Without a steady clock the wall clock serves as both, and never goes back.
func (s *State) advanceClocks(wall, steady int64) {
	switch {
	case !s.Level.Has(feature.SteadyClock):
		s.Time = max(s.Time, wall)
		s.Steady = s.Time
	case steady > 0: // otherwise the leader proposed the entry before it knew the new level
		s.Steady = max(s.Steady, steady)
		offset := s.clockOffset(wall, s.Steady)
		if offset != s.Calendar.Ahead(s.Zxid+1) {
			s.Calendar.Correct(s.Zxid, offset)
		}
		s.Time = s.Steady + offset
	}
}

// clockOffset returns how far the time that clients see is ahead of the steady clock, in the next entry with these times.
func (s *State) clockOffset(wall, steady int64) int64 {
	offset := s.Calendar.Ahead(s.Zxid + 1)
	if now := wall - steady; now < offset-clockTolerance || now > offset+clockTolerance {
		return now
	}
	return offset
}
