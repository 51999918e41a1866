package admit

import (
	"slices"

	"github.com/grove-coordination/grove/core/internal/footprint"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// holdsKeys reports whether the rule sees the nodes below a path as keys.
func (v *view) holdsKeys(path string) bool {
	return v.keys != nil && path != "" && v.keys.HoldsKeys(path)
}

func (v *view) amongKeys(path string) bool { return v.holdsKeys(parent(path)) }

// HoldsKeys tells the validator size where it must count children in the tree after the write.
func (a *afterView) HoldsKeys(path string) bool { return a.before.holdsKeys(path) }

// peeker is implemented by KeyNodes that may know that a node exists, and not know its data, as in a replay.
type peeker interface{ Peek(path string) sdk.Node }

// peek returns a node in order to tell a key from a parent. The rule does not see its data.
func (v *view) peek(path string) (sdk.Node, []sdk.ACL) {
	if nodes, ok := v.keys.(peeker); ok {
		return nodes.Peek(path), nil
	}
	return v.nodes.GetWithACL(path)
}

// asKey returns a node, or none if it is only a parent of keys.
func (v *view) asKey(path string, node sdk.Node) sdk.Node {
	if node.Present && node.Data == nil && v.amongKeys(path) {
		return sdk.Node{}
	}
	return node
}

// guardedKeys is how many keys of one list are guarded by their data, for a write that deletes. Null data deletes a key
// without changing the list of its parent, so two such writes could otherwise each count on the key that the other deletes.
const guardedKeys = 64

// keySearch finds the children of one node that are keys, or have a key below them. The server deletes the other ones only
// some time after their last key.
type keySearch struct {
	view  *view
	after *afterView // nil: the search is in the tree before the write
	exact int        // how many more keys it guards by their data
}

// withKeys returns those children of a node that the rule sees.
func (v *view) withKeys(path string, names []string, after *afterView) []string {
	if len(names) == 0 || !v.holdsKeys(path) {
		return names
	}
	s := keySearch{view: v, after: after}
	if v.deletes {
		s.exact = guardedKeys
	}
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !s.finds(sdk.JoinPath(path, name), true) })
	if v.err != nil {
		return nil
	}
	return names
}

// mayDeleteKey reports whether a write has a delete, or a set of null data.
func mayDeleteKey(op sdk.Op) bool {
	return op.Kind == sdk.OpDelete || op.Kind == sdk.OpSetData && op.Data == nil || slices.ContainsFunc(op.Ops, mayDeleteKey)
}

// finds reports whether there is a key at or below a path, and guards the answer. Listed means that the children of the
// path's parent are guarded.
func (s *keySearch) finds(path string, listed bool) bool {
	v := s.view
	last := s.lastWrite(path)
	if last != nil && storesData(last) && last.Data != nil {
		return true
	}
	if v.waits(path, footprint.Data) || v.waits(path, footprint.Children) {
		return false
	}
	node, _ := v.peek(path)
	if last == nil && node.Data != nil {
		s.guardKey(path, &node, listed)
		return true
	}
	names, pzxid := v.nodes.Children(path)
	children := childrenGuard(path, names, pzxid)
	if s.after != nil {
		names = s.after.withWritten(path, names)
	}
	if slices.ContainsFunc(names, func(name string) bool { return s.finds(sdk.JoinPath(path, name), false) }) {
		return true
	}
	v.guard(children, last == nil)
	if last == nil {
		v.guard(nodeGuard(path, &node), false)
	}
	return false
}

// guardKey guards that a key exists. Where it can, it lets other clients change the value meanwhile.
func (s *keySearch) guardKey(path string, node *sdk.Node, listed bool) {
	switch {
	case s.exact > 0 || node.Stat.NumChildren > 0:
		s.exact--
		s.view.guard(nodeGuard(path, node), true)
	case !listed:
		s.view.guard(txn.Guard{Kind: txn.GuardPresent, Path: path}, true)
	}
}

// lastWrite returns the last create, set or delete of a node that the search takes into account, or nil.
func (s *keySearch) lastWrite(path string) *sdk.Op {
	if s.after == nil {
		return nil
	}
	for _, op := range slices.Backward(s.after.ops[path]) {
		if op.Kind != sdk.OpSetACL {
			return op
		}
	}
	return nil
}
