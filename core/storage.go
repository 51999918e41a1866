package core

import (
	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/core/internal/capacity"
	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/storage"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk/usage"
)

// reserver tells the replicated state, on the leader, where the memory for data ends. See package storage.
type reserver struct {
	choreBase
	gate *capacity.Gate
}

// update proposes a Reserve record if the last one is out of date.
func (r *reserver) update() {
	term := r.leadership.OwnTerm()
	if term == 0 || !r.store.Level().Has(feature.OwnedStorage) {
		return
	}
	record, memory, outdated := txn.Txn{Kind: txn.Reserve}, r.gate.State().Capacity, false
	r.store.View(func(s *fsm.State) {
		meter := s.Storage()
		record.Capacity, record.Ceiling = meter.Measure(memory)
		outdated = record.Capacity != meter.Reserve.Capacity || record.Ceiling != meter.Reserve.Full
	})
	if outdated {
		_ = r.proposer.TryInTerm(term, record) // if it is lost, the next call tries again
	}
}

// storageUses returns what each space has in the tree, and what lies outside spaces.
func storageUses(n *Node) (uses []usage.Use) {
	stored := func(m storage.Meter, space, owner string) usage.Use {
		return usage.Use{Resource: usage.StoredBytes, Space: space, Amount: m.Stored(owner), Limit: m.Limit(owner)}
	}
	n.store.View(func(s *fsm.State) {
		meter := s.Storage()
		for _, space := range s.Accounts.Spaces() {
			nodes, bytes := tree.Use(s.Tree, space.Path)
			uses = append(uses, stored(meter, space.Name, space.Path),
				usage.Use{Resource: usage.Nodes, Space: space.Name, Amount: nodes, Limit: space.MaxNodes},
				usage.Use{Resource: usage.NodeBytes, Space: space.Name, Amount: bytes, Limit: space.MaxBytes})
			if s.Level.Has(feature.OwnedStorage) {
				kept := history.BytesOf(meter.History, space.Path)
				uses = append(uses, usage.Use{Resource: usage.HistoryBytes, Space: space.Name, Amount: kept, Limit: space.MaxBytes})
			}
		}
		if meter.Reserve.Capacity > 0 {
			uses = append(uses, stored(meter, "", storage.Outside))
		}
	})
	return uses
}
