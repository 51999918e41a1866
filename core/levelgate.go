package core

import (
	"fmt"
	"slices"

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
	at := slices.IndexFunc(op.Ops, func(part sdk.Op) bool { return part.Kind.IsExtension() })
	if at < 0 && !op.Kind.IsExtension() || store.Get(g.store, func(s *fsm.State) bool { return s.Level.Has(feature.Extensions) }) {
		return nil
	}
	reason := fmt.Sprintf("the operation needs feature level %d, which 'grove member upgrade' turns on", feature.Extensions)
	return &sdk.Rejection{Op: at, Code: sdk.CodeUnimplemented, Reason: reason}
}
