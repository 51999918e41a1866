package fsm

import "github.com/grove-coordination/grove/core/history"

// HistoryExceeds reports whether a Trim record would delete entries of the history.
func (s *State) HistoryExceeds() bool { return history.Exceeds(s.keeper) }

// KeepsHistory reports whether a policy keeps the history of a path.
func (s *State) KeepsHistory(path string) bool { return history.Covers(s.keeper, path) }

// applyTrim notes the ceiling of the history, and deletes some of the entries that no policy keeps.
func (m *Machine) applyTrim(ceiling int64) {
	m.HistoryCeiling, m.history.Ceiling = ceiling, ceiling
	if m.HistoryExceeds() {
		m.Zxid++
		m.tellClients(history.Trim(&m.history, m.Tree, m.stamp()))
	}
}
