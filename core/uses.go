package core

import (
	"slices"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/gate"
	"github.com/grove-coordination/grove/sdk/usage"
)

// Uses returns what each user and space has of the resources that the core counts. It looks at every user and space.
// A part with a new resource adds one line here. Frontends report theirs with [usage.Metrics].
func Uses(n *Node) []usage.Use {
	return slices.Concat(
		// of spaces or users, at this member
		n.door.DenialUses(),

		// of spaces
		storageUses(n),
		n.revisions.Uses(),

		// of users, in the cluster
		streamUses(n),
		holdingUses(n),

		// of users, at this member
	)
}

// holdingUses returns the sessions and leases of each user.
func holdingUses(n *Node) (uses []usage.Use) {
	maxLeaseBytes := n.gate.MaxLeaseBytes()
	n.store.View(func(s *fsm.State) {
		for held := range s.Holdings.Users() {
			uses = append(uses,
				usage.Use{Resource: usage.Sessions, User: held.User, Amount: held.Sessions, Limit: int64(n.cfg.MaxUserSessions)},
				usage.Use{Resource: usage.Leases, User: held.User, Amount: held.Leases, Limit: gate.MaxUserLeases},
				usage.Use{Resource: usage.LeaseBytes, User: held.User, Amount: held.LeaseBytes, Limit: maxLeaseBytes})
		}
	})
	return uses
}
