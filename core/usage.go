package core

import (
	"cmp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/session/holdings"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// Uses returns what each user and space has of the resources that the core counts. It looks at every user and space.
// A part with a new resource adds one line here. Frontends report theirs with [usage.Metrics].
func Uses(n *Node) []usage.Use {
	return slices.Concat(
		// of spaces or users, at this member
		n.door.DenialUses(),
		n.subtrees.uses(),

		// of spaces
		storageUses(n),
		n.revisions.Uses(),

		// of users, in the cluster
		streamUses(n),
		subscriptionUses(n),
		holdingUses(n),
		accountUses(n),

		// of users, at this member
		n.gate.ConnectedUses(),
		n.ClientBudget().Uses(),
	)
}

// holdingUses returns the sessions and leases of each user, and the leases of each group of users.
func holdingUses(n *Node) (uses []usage.Use) {
	capacity := n.MemoryUse().Capacity
	n.store.View(func(s *fsm.State) {
		for held := range s.Holdings.Users() {
			count, bytes, ofGroup := leaseLimits(s.Accounts, held.User, capacity)
			if held.User == holdings.Anyone {
				uses = append(uses, usage.Use{Resource: usage.LeaseBytes, Amount: held.LeaseBytes, Limit: ofGroup})
				continue
			}
			uses = append(uses,
				usage.Use{Resource: usage.Sessions, User: held.User, Amount: held.Sessions, Limit: int64(n.cfg.MaxUserSessions)},
				usage.Use{Resource: usage.Leases, User: held.User, Amount: held.Leases, Limit: count},
				usage.Use{Resource: usage.LeaseBytes, User: held.User, Amount: held.LeaseBytes, Limit: bytes})
		}
		for group, bytes := range s.Holdings.Groups() {
			_, _, ofGroup := leaseLimits(s.Accounts, group, capacity)
			uses = append(uses, usage.Use{Resource: usage.LeaseBytes, User: group + "*", Amount: bytes, Limit: ofGroup})
		}
	})
	return uses
}

// leaseLimits returns the limits on the leases of a user and of its group. A user that they spare gets those of the cluster.
func leaseLimits(t *accounts.Table, user string, capacity int64) (count, bytes, ofGroup int64) {
	scheme, id, hasScheme := strings.Cut(user, ":")
	bare := hasScheme && (scheme == "x509" || scheme == sdk.SchemeSASL || user == holdings.Anyone)
	if bare && accounts.SparedLeaseLimits(t, []sdk.Identity{{Scheme: scheme, ID: id}}) {
		return sdk.MaxLeasesAtLevel4, capacity, capacity
	}
	return holdings.MaxUserLeases, capacity / holdings.UserShare, capacity / holdings.GroupShare
}

// accountUses returns who has the cluster's accounts, roles and tokens.
func accountUses(n *Node) (uses []usage.Use) {
	all := store.Get(n.store, func(s *fsm.State) accounts.Shares { return accounts.SharesOf(s.Accounts) })
	add := func(resource usage.Resource, shares []accounts.Share) {
		for _, s := range shares {
			uses = append(uses, usage.Use{Resource: resource, User: s.Owner, Amount: int64(s.Count), Limit: int64(s.Limit)})
		}
	}
	add(usage.Tokens, all.Tokens)
	add(usage.TokenBytes, all.TokenBytes)
	add(usage.Accounts, all.Accounts)
	add(usage.Roles, all.Roles)
	for _, s := range all.SpaceAccounts {
		uses = append(uses, usage.Use{Resource: usage.Accounts, Space: s.Owner, Amount: int64(s.Count), Limit: int64(s.Limit)})
	}
	for _, s := range all.SpaceRoles {
		uses = append(uses, usage.Use{Resource: usage.Roles, Space: s.Owner, Amount: int64(s.Count), Limit: int64(s.Limit)})
	}
	return uses
}

// Holder is the user or the space that has the most of something.
type Holder struct {
	Name   string `json:"name,omitempty"`
	Amount int64  `json:"amount,omitempty"`
	Limit  int64  `json:"limit,omitempty"` // 0: none
}

// Holders names who takes most of a cluster. A Holder without a name means that nobody has any.
type Holders struct {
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
	for _, use := range Uses(n) {
		if use.Resource == usage.StoredBytes && (use.Space != "" || use.Limit == memory.Capacity) { // not of a group
			found.Space.offer(cmp.Or(use.User, use.Space), use.Amount)
		}
	}
	if found.Space.Name != "" {
		n.store.View(func(s *fsm.State) {
			found.SpaceOwner = accounts.FirstWithRole(s.Accounts, access.OwnerRole(found.Space.Name))
		})
	}
	return found
}
