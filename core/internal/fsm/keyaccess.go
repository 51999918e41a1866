package fsm

import (
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

// ACLsShow reports whether ACLs let a client read the node at a path, or the nearest one above if it is missing. For earlier
// values, the closings that the state has of the missing nodes on the way must let it read too.
func (s *State) ACLsShow(who []sdk.Identity, path string, earlier bool) bool {
	nearest := tree.NearestNode(s.Tree, path)
	for ; earlier && len(path) > len(nearest); path, _ = sdk.SplitPath(path) {
		if permitted, _ := s.closings.permit(who, path, 0); !permitted {
			return false
		}
	}
	_, acl, _, _ := s.Tree.Get(nearest)
	return tree.Permits(acl, who, sdk.PermRead)
}
