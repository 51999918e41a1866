package core

import (
	"slices"

	"github.com/grove-coordination/grove/sdk/usage"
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
		holdingUses(n),
		accountUses(n),

		// of users, at this member
		n.gate.ConnectedUses(),
		n.ClientBudget().Uses(),
	)
}
