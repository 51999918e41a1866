package core

import (
	"cmp"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/gate"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/usage"
)

// Holder is the user or the space that has the most of something.
type Holder struct {
	Name   string `json:"name,omitempty"`
	Amount int64  `json:"amount,omitempty"`
	Limit  int64  `json:"limit,omitempty"` // 0: none
}

// Holders names who takes most of a cluster. A Holder without a name means that nobody has any.
type Holders struct {
	Sessions   Holder `json:"sessions,omitzero"`
	Leases     Holder `json:"leases,omitzero"`
	LeaseBytes Holder `json:"lease_bytes,omitzero"`

	Space      Holder `json:"space,omitzero"`        // by its bytes; the limit is the capacity for all data
	SpaceOwner string `json:"space_owner,omitempty"` // the first by name, if it has one
	Data       int64  `json:"data,omitempty"`        // the bytes of all data
}

// offer replaces the holder by one that has more.
func (h *Holder) offer(name string, amount int64) {
	if amount > 0 && cmp.Or(cmp.Compare(amount, h.Amount), cmp.Compare(h.Name, name)) > 0 {
		h.Name, h.Amount = name, amount
	}
}

// FindHolders returns who takes most of a node's cluster. It is a summary of [Uses].
func FindHolders(n *Node) (found Holders) {
	memory := n.MemoryUse()
	found.Data, found.Space.Limit = memory.Data, memory.Capacity
	found.Sessions.Limit, found.Leases.Limit = int64(n.cfg.MaxUserSessions), gate.MaxUserLeases
	found.LeaseBytes.Limit = n.gate.MaxLeaseBytes()
	holders := map[usage.Resource]*Holder{
		usage.Sessions: &found.Sessions, usage.Leases: &found.Leases, usage.LeaseBytes: &found.LeaseBytes, usage.StoredBytes: &found.Space,
	}
	for _, use := range Uses(n) {
		if holder := holders[use.Resource]; holder != nil && (use.Space != "" || use.Limit == holder.Limit) { // not of a group
			holder.offer(cmp.Or(use.User, use.Space), use.Amount)
		}
	}
	if found.Space.Name != "" {
		n.store.View(func(s *fsm.State) {
			found.SpaceOwner = accounts.FirstWithRole(s.Accounts, access.OwnerRole(found.Space.Name))
		})
	}
	return found
}
