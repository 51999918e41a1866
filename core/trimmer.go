package core

import (
	"github.com/grove-coordination/grove/core/limits/capacity"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
)

// trimsTogether is the number of Trim records that the leader proposes at a time while the history has too many entries.
const trimsTogether = 4

// agingDelay is the milliseconds for which the leader leaves an old entry to the next write, which needs no further record.
const agingDelay = 2000

// trimmer keeps, on the leader, the history within the capacity and its policies. A full store has no writes that would.
type trimmer struct {
	choreBase
	gate *capacity.Gate
}

// trim proposes Trim records if the history has too many or too old entries, or its ceiling is out of date.
func (t *trimmer) trim() {
	term := t.leadership.OwnTerm()
	if term == 0 || t.store.Migration().Follows() {
		return
	}
	record, count, bytes := txn.Txn{Kind: txn.Trim}, 0, t.gate.State().Capacity
	t.store.View(func(s *fsm.State) {
		record.Ceiling = historyCeiling(s, bytes)
		if s.HistoryExceeds() {
			count = trimsTogether
		} else if record.Ceiling != s.HistoryCeiling || s.HistoryAged(t.store.SteadyNow()-agingDelay) {
			count = 1
		}
	})
	for range count {
		_ = t.proposer.TryInTerm(term, record) // if it is lost, the next call tries again
	}
}

// historyCeiling returns the tree.Size at which the data takes 95 % of a capacity. It returns the ceiling of the state if
// that is near enough, or if the data is too small to need one.
func historyCeiling(s *fsm.State, bytes int64) int64 {
	data, noted := s.Tree.Footprint(), s.HistoryCeiling
	if bytes == 0 || noted == 0 && data < bytes/64 {
		return 0
	}
	ceiling := max(bytes/20*19-(data-tree.Size(s.Tree)), 1)
	if noted > 0 && max(ceiling-noted, noted-ceiling) <= bytes/50 {
		return noted
	}
	return ceiling
}
