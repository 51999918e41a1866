package core

import (
	"fmt"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// levelGate keeps operations out of the log that members of an earlier release could not decode. The level never goes down,
// so an operation that has passed is still allowed when it is applied.
type levelGate struct{ store *store.Store }

// check refuses a write with an operation that the feature level of the cluster does not have.
func (g levelGate) check(op *sdk.Op) *sdk.Rejection {
	for i := range op.Ops {
		if op.Ops[i].Kind != sdk.OpRaiseSequence {
			continue
		}
		if store.Get(g.store, func(s *fsm.State) bool { return s.Level.Has(feature.RaiseSequence) }) {
			return nil
		}
		reason := fmt.Sprintf("%v needs feature level %d", op.Ops[i].Kind, feature.RaiseSequence)
		return &sdk.Rejection{Op: i, Code: sdk.CodeUnimplemented, Reason: reason}
	}
	return nil
}
