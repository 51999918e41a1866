package store

import (
	"time"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/txn"
)

// The steady clock continues from the last entry. Every server notes by its own monotonic clock when it applied that entry,
// and the next leader counts on from there. So the clock may be late, by the time that an entry takes to arrive and by the
// time in which the whole cluster was down. It is never early, whatever the wall clocks say.

// steadyClock pairs a steady time with the local time at which it was applied.
type steadyClock struct {
	steady  int64
	applied time.Time
}

// SteadyNow returns the steady time in milliseconds, or 0 if the cluster has no steady clock yet. It takes no lock.
func (s *Store) SteadyNow() int64 {
	if c := s.clock.Load(); c != nil {
		return c.steady + time.Since(c.applied).Milliseconds()
	}
	return 0
}

// ClockRecord returns the record with the steady time for an entry that is proposed now, or nil. It takes no lock.
func (s *Store) ClockRecord() []byte {
	if now := s.SteadyNow(); now > 0 {
		return txn.Append(nil, &txn.Txn{Kind: txn.Clock, Steady: now})
	}
	return nil
}

// correctClock sets the clock forward if the state shows that it is late. A server that does not lead also sets it back to
// each new entry. Otherwise it would keep the time that passed while the others were down, and skip it when it leads. The
// caller holds the write lock.
func (s *Store) correctClock(advanced bool) {
	if s.machine.Level.Has(feature.SteadyClock) && (s.SteadyNow() < s.machine.Steady || advanced && !s.Leads()) {
		s.clock.Store(&steadyClock{s.machine.Steady, time.Now()})
	}
}
