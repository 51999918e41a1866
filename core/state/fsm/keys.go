package fsm

import (
	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// KeyWrites returns what an sdk.OpKeys would write in this state, if the tree refused nothing.
func (s *State) KeyWrites(op *sdk.Op) []keys.Write {
	if view := tree.Keys(s.Tree, sdk.KeyRoot(op.Path)); view != nil {
		return keys.Writes(view, op.Keys)
	}
	return nil
}

// Unjudged compares a write with the guards of its verdict. It returns those that the caller has yet to compare, and reports
// whether a transaction on keys would now make other writes than the judged ones. One that writes nothing needs no verdict.
func (s *State) Unjudged(op *sdk.Op, guards []txn.Guard) (rest []txn.Guard, other bool) {
	if op.Kind != sdk.OpKeys || len(guards) == 0 {
		return guards, false
	}
	writes := s.KeyWrites(op)
	if len(writes) == 0 {
		return nil, false
	}
	return guards[1:], guards[0].Path != keys.Digest(tree.Keys(s.Tree, sdk.KeyRoot(op.Path)), writes, guards[0].Kind == txn.GuardKeys)
}
