package subtree

import (
	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const (
	batchBytes = batching.Bytes
	opBytes    = 100 // at most, of an operation or an ACL entry beside its texts
	setBytes   = 20  // of a request that sets data, beside the path and the data
)

// weight returns at least the bytes that the step takes in a request.
func (s *Step) weight() (size int) {
	for i := range s.ops {
		size += opBytes + len(s.ops[i].Path) + len(s.ops[i].Data) + aclWeight(s.ops[i].ACL)
	}
	return size
}

func aclWeight(acl []sdk.ACL) (size int) {
	for _, entry := range acl {
		size += opBytes + len(entry.ID)
	}
	return size
}

// tooLongToCreate reports whether a server with the default limit may accept the data of a node in a set, but not in a
// create.
func tooLongToCreate(n *Node) bool {
	size := len(n.Path) + len(n.Data)
	return size+setBytes <= wire.DefaultFrameLimit && size+3*opBytes+aclWeight(n.ACL) > wire.DefaultFrameLimit
}

// isRule reports whether a step writes a validator's rule. A server refuses that in one transaction with a module, or with
// the create of the rule's parent.
func (s *Step) isRule() bool { return parentOf(s.Path) == admit.RulesRoot }

// rank orders the steps. The rules of the copy come late, because its nodes may be older than they. A module, and the parent
// of the rules, can be deleted only after them.
func (s *Step) rank() int {
	switch {
	case s.isRule():
		return 1
	case s.Do == "delete" && (sdk.Below(s.Path, admit.ModuleRoot) || s.Path == admit.RulesRoot):
		return 2
	}
	return 0
}

// firstBatch returns the first steps that fit into one transaction, and at least one.
func firstBatch(steps []Step) []Step {
	size := 0
	for i := range steps {
		if size += steps[i].weight(); i > 0 && (size > batchBytes || steps[i].isRule() != steps[0].isRule()) {
			return steps[:i]
		}
	}
	return steps
}

func isOneBatch(steps []Step) bool { return len(firstBatch(steps)) == len(steps) }

// opsOf returns the operations of steps, and for each of them its step.
func opsOf(steps []Step) (ops []sdk.Op, owners []*Step) {
	for i := range steps {
		for _, op := range steps[i].ops {
			ops, owners = append(ops, op), append(owners, &steps[i])
		}
	}
	return ops, owners
}

// failedOp returns the index of the operation that made a multi fail, or 0 if the results do not tell.
func failedOp(results []sdk.OpResult) int {
	for i, r := range results {
		if r.Code != sdk.OK && r.Code != sdk.CodeRuntimeInconsistency {
			return i
		}
	}
	return 0
}

// useFallback gives a create that a validator has refused the fallback data of its node. It reports whether it did.
func (s *Step) useFallback() bool {
	if !s.hasFallback() {
		return false
	}
	s.ops[len(s.ops)-1].Data = s.node.copied.Fallback
	return true
}

func (s *Step) hasFallback() bool {
	return s.Do == "create" && s.node.copied.Fallback != nil && s.ops[len(s.ops)-1].Data == nil
}
