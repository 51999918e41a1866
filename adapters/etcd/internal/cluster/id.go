package cluster

import (
	"fmt"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// clusterID returns etcd's ID of a cluster, given the Stat of the root and any of its terms.
func clusterID(root sdk.Stat, term uint64) uint64 {
	restore := store.RestoreOf(term)
	if restore == 0 {
		return ID(fmt.Sprint(root.Czxid, root.Ctime))
	}
	return ID(fmt.Sprint(root.Czxid, root.Ctime, restore))
}
