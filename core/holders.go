package core

import (
	"cmp"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/gate"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk/access"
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

// findHolders returns the holders of a state. The limits come with them. The caller holds the state.
func findHolders(s *fsm.State, h Holders) Holders {
	h.Leases.Limit = gate.MaxUserLeases
	for use := range s.Holdings.Users() {
		h.Sessions.offer(use.User, use.Sessions)
		h.Leases.offer(use.User, use.Leases)
		h.LeaseBytes.offer(use.User, use.LeaseBytes)
	}
	for _, space := range s.Accounts.Spaces() {
		h.Space.offer(space.Name, tree.SubtreeSize(s.Tree, space.Path))
	}
	if h.Space.Name != "" {
		h.SpaceOwner = accounts.FirstWithRole(s.Accounts, access.OwnerRole(h.Space.Name))
	}
	return h
}

// FindHolders returns who takes most of a node's cluster. It looks at every user and space.
func FindHolders(n *Node) (found Holders) {
	memory := n.MemoryUse()
	found.Data, found.Space.Limit = memory.Data, memory.Capacity
	found.Sessions.Limit, found.LeaseBytes.Limit = int64(n.cfg.MaxUserSessions), n.gate.MaxLeaseBytes()
	n.store.View(func(s *fsm.State) { found = findHolders(s, found) })
	return found
}
