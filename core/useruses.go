package core

import (
	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/holdings"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk/usage"
)

// holdingUses returns the sessions and leases of each user, and the leases of each group of users.
func holdingUses(n *Node) (uses []usage.Use) {
	capacity := n.MemoryUse().Capacity
	n.store.View(func(s *fsm.State) {
		for held := range s.Holdings.Users() {
			if held.User == holdings.Anyone {
				uses = append(uses, usage.Use{Resource: usage.LeaseBytes, Amount: held.LeaseBytes, Limit: capacity / holdings.GroupShare})
				continue
			}
			uses = append(uses,
				usage.Use{Resource: usage.Sessions, User: held.User, Amount: held.Sessions, Limit: int64(n.cfg.MaxUserSessions)},
				usage.Use{Resource: usage.Leases, User: held.User, Amount: held.Leases, Limit: holdings.MaxUserLeases},
				usage.Use{Resource: usage.LeaseBytes, User: held.User, Amount: held.LeaseBytes, Limit: capacity / holdings.UserShare})
		}
		for group, bytes := range s.Holdings.Groups() {
			uses = append(uses, usage.Use{Resource: usage.LeaseBytes, User: group + "*", Amount: bytes, Limit: capacity / holdings.GroupShare})
		}
	})
	return uses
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
	for _, s := range all.SpaceRoles {
		uses = append(uses, usage.Use{Resource: usage.Roles, Space: s.Owner, Amount: int64(s.Count), Limit: int64(s.Limit)})
	}
	return uses
}
