package fsm

import "github.com/grove-coordination/grove/core/state/history"

// HistoryExceeds reports whether a Trim record would delete entries of the history.
func (s *State) HistoryExceeds() bool { return history.Exceeds(s.keeper) }

// HistoryAged reports whether a Trim record would delete entries for their age, at a steady time.
func (s *State) HistoryAged(now int64) bool { return history.HasAged(s.keeper, s.Tree, now) }

// HasHistory reports whether any path has a policy for its history.
func (s *State) HasHistory() bool {
	policies, _ := s.Tree.Stat(history.PoliciesRoot)
	return policies.NumChildren > 0
}

// applyTrim notes the ceiling of the history, and deletes some of the entries that no policy keeps.
func (m *Machine) applyTrim(ceiling int64) {
	m.HistoryCeiling, m.history.Ceiling = ceiling, ceiling
	if m.HistoryExceeds() || m.HistoryAged(m.Calendar.Steady(m.Zxid+1, m.Time)) {
		m.Zxid++
		m.tellClients(history.Trim(&m.history, m.Tree, m.stamp()))
	}
}
