package gate

import (
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

const (
	// hugeWrite is the size above which a write may not fit into a member's memory.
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
