package cluster

import (
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// The server gives each restored cluster a block of terms that no other restore has; see core/internal/leap.
const (
	firstRestoredTerm = 1 << 40
	termsOfRestore    = 100_000
)

// clusterID returns etcd's ID of a cluster, given the Stat of the root and any of its terms.
func clusterID(root sdk.Stat, term uint64) uint64 {
	if term <= firstRestoredTerm {
		return ID(fmt.Sprint(root.Czxid, root.Ctime))
	}
	return ID(fmt.Sprint(root.Czxid, root.Ctime, term/termsOfRestore))
}
