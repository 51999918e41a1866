package gate

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// checkSystemNodes refuses a write that the ACL of /zookeeper allows to everybody, if the ACL of the root does not allow it
// to the writer. Every tree starts with an open /zookeeper, which an operator who closes the root does not think of. It
// also refuses every write to the authors of the rules and to the nodes of the leases. The check precedes the log, so
// members of all releases apply the same records.
func (s *Session) checkSystemNodes(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	if op.Kind != sdk.OpMulti {
		return checkSystemNode(s.cfg.Store, who, op, -1)
	}
	for i := range op.Ops {
		if refusal := checkSystemNode(s.cfg.Store, who, &op.Ops[i], i); refusal != nil {
			return refusal
		}
	}
	return nil
}

func checkSystemNode(state *store.Store, who []sdk.Identity, op *sdk.Op, index int) *sdk.Rejection {
	if op.HasIgnoredFields() {
		return &sdk.Rejection{Op: index, Code: sdk.CodeBadArguments, Reason: op.Kind.String() + " takes no version and no time to live"}
	}
	info := op.Kind.Info()
	if info.Compound && isServersOwn(op.Path) && !isFrontendsOwn(who, op.Path) {
		return &sdk.Rejection{Op: index, Code: sdk.CodeBadArguments, Reason: op.Kind.String() + " cannot change the nodes of the server itself"}
	}
	if !strings.HasPrefix(op.Path, sdk.ZooKeeperRoot) {
		return nil
	}
	if isServersAlone(op) || store.Get(state, func(s *fsm.State) bool { return passesClosedRoot(s, who, op) }) {
		return &sdk.Rejection{Op: index, Code: sdk.CodeNoAuth}
	}
	return nil
}

// isFrontendsOwn reports whether a frontend writes to its own nodes, which the server does not interpret.
func isFrontendsOwn(who []sdk.Identity, path string) bool {
	return slices.ContainsFunc(who, func(id sdk.Identity) bool {
		return id.Scheme == sdk.SchemeFrontend && sdk.Below(path, sdk.FrontendsRoot+"/"+id.ID)
	})
}

// isServersAlone reports whether a write would change the authors of the rules or the nodes of the leases.
func isServersAlone(op *sdk.Op) bool {
	return (op.Kind.Info().Grows || op.Kind == sdk.OpDelete) && (sdk.Below(op.Path, fsm.AuthorsRoot) || sdk.Below(op.Path, sdk.LeasesRoot))
}

// passesClosedRoot reports whether only the open ACL of /zookeeper allows a write. The caller holds the state.
func passesClosedRoot(s *fsm.State, who []sdk.Identity, op *sdk.Op) bool {
	info := op.Kind.Info()
	if info.Change == 0 && op.Kind != sdk.OpRaiseSequence {
		return false
	}
	decides := op.Path // the node whose ACL decides
	if info.OnParent {
		decides, _ = sdk.SplitPath(op.Path)
	}
	if decides != sdk.ZooKeeperRoot {
		return false
	}
	_, own, _, _ := s.Tree.Get(sdk.ZooKeeperRoot)
	_, root, _, _ := s.Tree.Get("/")
	return tree.Permits(own, nil, info.Perm) && !tree.Permits(root, who, info.Perm)
}

// isServersOwn reports whether a path is in /zookeeper or /grove. Writes there have checks that know only single nodes.
func isServersOwn(path string) bool {
	return sdk.Below(path, sdk.ZooKeeperRoot) || sdk.Below(path, sdk.GroveRoot)
}
