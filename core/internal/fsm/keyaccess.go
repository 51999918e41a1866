package fsm

import (
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

// ACLsShow reports whether ACLs let a client read the node at a path, or the nearest one above if it is missing. For earlier
// values, the closings that the state has of the missing nodes on the way must let it read too.
func (s *State) ACLsShow(who []sdk.Identity, path string, earlier bool) bool {
	nearest := tree.NearestNode(s.Tree, path)
	for at := path; earlier && len(at) > len(nearest); at, _ = sdk.SplitPath(at) {
		if permitted, _ := s.closings.permit(s.Accounts, who, at, 0); !permitted {
			return false
		}
	}
	_, acl, _, _ := s.Tree.Get(nearest)
	return tree.PermitsAt(s.Accounts, acl, who, path, sdk.PermRead) || tree.SpaceAllows(s.Tree, s.Accounts, who, path, sdk.PermRead)
}
