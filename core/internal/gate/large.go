package gate

import (
	"cmp"
	"fmt"

	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// hugeWrite is the size above which a write may not fit into a record of release 0.3.0, or into a member's memory.
	hugeWrite = 12 << 20
	// copies is how often a large write is in the memory of a member at most, with the garbage that it leaves.
	copies = 16
	// maxNames limits the paths and ACL names of a write. The tree, the history and the events repeat them.
	maxNames = 8 << 20
)

// checkLarge refuses a write that its frontend may send, and that the cluster cannot take.
func (s *Session) checkLarge(_ []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	size := op.Size()
	if size <= maxNames || s.client.MaxWrite() == 0 { // a frontend without a limit has one of its own
		return nil
	}
	var why string
	switch memory := s.cfg.SmallestMemory(); {
	case op.Keys == nil && size-dataSize(op) > maxNames:
		why = fmt.Sprintf("its paths and ACLs have more than %d MiB", maxNames>>20)
	case size <= hugeWrite:
		return nil
	case !s.cfg.Store.Level().Has(feature.LargeRecords):
		why = fmt.Sprintf("more than %d MiB need feature level %d, which 'grove member upgrade' turns on", hugeWrite>>20, feature.LargeRecords)
	case memory > 0 && int64(size) > memory/copies:
		why = fmt.Sprintf("it needs members with %d MiB of memory, and one has %d MiB", (int64(size)*copies+1<<20-1)>>20, memory>>20)
	default:
		return nil
	}
	s.client.frontend.limited[tooLarge].Add(1)
	blamed := min(len(op.Ops), 1) - 1 // ClickHouse expects that a multi fails at one of its operations
	return &sdk.Rejection{Op: blamed, Code: sdk.CodeBadArguments, Reason: sdk.ReasonTooLarge + ": " + why}
}

// dataSize returns the bytes of the data of an operation and its parts.
func dataSize(op *sdk.Op) int {
	size := len(op.Data)
	for i := range op.Ops {
		size += len(op.Ops[i].Data)
	}
	return size
}

// SlowLog reports whether clients may send writes that occupy the log for seconds.
func (s *Session) SlowLog() bool { return s.cfg.MaxWrite > maxNames }

// checkHistory refuses a write that would add more history than fits the memory, by its deletes or by a later end of a
// session or lease.
func (s *Session) checkHistory(who []sdk.Identity, op *sdk.Op) (refusal *sdk.Rejection) {
	switch op.Kind {
	case sdk.OpMulti, sdk.OpKeys, sdk.OpDeleteTree, sdk.OpRemoveRecursive, sdk.OpRevokeLease:
	default:
		if !op.Mode.Ephemeral() && op.Lease <= 0 && !sdk.Below(op.Path, history.PoliciesRoot) {
			return nil
		}
	}
	s.cfg.Store.View(func(state *fsm.State) {
		refusal = cmp.Or(s.cfg.LargeDeletes.CheckHistory(state, who, op), s.cfg.LargeDeletes.CheckEnds(state, s.id, op))
	})
	return refusal
}
