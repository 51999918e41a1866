package core

import (
	"strings"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

// systemNode closes /zookeeper together with the root. Every tree starts with an open /zookeeper, which an operator who
// closes the root does not think of. The check precedes the log, so members of all releases apply the same records.
type systemNode struct{ store *store.Store }

// check refuses a write that the ACL of /zookeeper allows to everybody, if the ACL of the root does not allow it to the
// writer. It also refuses every write to the authors of the rules.
func (n systemNode) check(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	if op.Kind != sdk.OpMulti {
		return n.checkOne(who, op, -1)
	}
	for i := range op.Ops {
		if refusal := n.checkOne(who, &op.Ops[i], i); refusal != nil {
			return refusal
		}
	}
	return nil
}

func (n systemNode) checkOne(who []sdk.Identity, op *sdk.Op, index int) *sdk.Rejection {
	if !strings.HasPrefix(op.Path, sdk.ZooKeeperRoot) {
		return nil
	}
	if op.Kind != sdk.OpCheck && op.Kind != sdk.OpSync && sdk.Below(op.Path, fsm.AuthorsRoot) {
		return &sdk.Rejection{Op: index, Code: sdk.CodeNoAuth}
	}
	parent, _ := sdk.SplitPath(op.Path)
	decides, perm := parent, sdk.PermCreate // the node whose ACL decides
	switch op.Kind {
	case sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer, sdk.OpCreateTTL:
	case sdk.OpDelete:
		perm = sdk.PermDelete
	case sdk.OpSetData:
		decides, perm = op.Path, sdk.PermWrite
	case sdk.OpRaiseSequence:
		decides = op.Path
	case sdk.OpSetACL:
		decides, perm = op.Path, sdk.PermAdmin
	default:
		return nil
	}
	if decides != sdk.ZooKeeperRoot || store.Get(n.store, func(s *fsm.State) bool {
		_, own, _, _ := s.Tree.Get(sdk.ZooKeeperRoot)
		_, root, _, _ := s.Tree.Get("/")
		return !tree.Permits(own, nil, perm) || tree.Permits(root, who, perm)
	}) {
		return nil
	}
	return &sdk.Rejection{Op: index, Code: sdk.CodeNoAuth}
}
