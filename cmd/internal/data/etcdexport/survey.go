package etcdexport

import (
	"strconv"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// survey has what only the nodes of a state tell. Its times to live are milliseconds.
type survey struct {
	leases     map[int64]int64  // the time to live, by ID
	expiring   map[string]int64 // the time to live of each key that ends without a lease
	validators sample
	others     sample // the nodes of clients that are neither keys nor their parents
}

func surveyNodes(state *core.Detached, root sdk.KeyRoot) (*survey, error) {
	timeouts := map[int64]int64{}
	sessions, _ := state.Sessions()
	for _, session := range sessions {
		timeouts[session.ID] = session.Timeout
	}
	s := &survey{leases: map[int64]int64{}, expiring: map[string]int64{}}
	return s, state.Export(func(n *txn.ForeignNode) error {
		if n.Path == "/" || n.Path == string(root) {
			return nil
		}
		parent, name := sdk.SplitPath(n.Path)
		key, hasKey := root.Key(n.Path)
		switch {
		case hasKey && n.Data != nil:
			if ttl := max(n.TTL, timeouts[n.Stat.EphemeralOwner]); ttl > 0 && n.Lease == 0 {
				s.expiring[key] = ttl
			}
		case parent == sdk.LeasesRoot:
			if id, _ := strconv.ParseInt(name, 10, 64); id > 0 && n.TTL > 0 {
				s.leases[id] = n.TTL
			}
		case parent == sdk.GroveRoot+"/validators":
			s.validators.add(name)
		case sdk.Below(n.Path, sdk.GroveRoot), sdk.Below(n.Path, sdk.ZooKeeperRoot):
		case n.Data == nil && (sdk.Below(n.Path, string(root)) || sdk.Below(string(root), n.Path)):
		default:
			s.others.add(n.Path)
		}
		return nil
	})
}
