package store

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
)

// The other members were down for ten minutes, and their new leader counts on from the last entry. A follower that stayed up
// takes over that time. A leader does not go back to the time of its own entries.
func TestFollowerTakesTheTimeOfTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for leads, want := range map[bool]int64{false: 1001, true: 601_000} {
			s := New(feed.Limits{})
			s.Leads = func() bool { return leads }
			s.Update(func(m *fsm.Machine) { m.Level, m.Steady = feature.Newest, 1000 })
			time.Sleep(10 * time.Minute)
			s.Update(func(m *fsm.Machine) { m.Steady = 1001 })
			if got := s.SteadyNow(); got != want {
				t.Errorf("leads %v: the time is %d, want %d", leads, got, want)
			}
		}
	})
}
