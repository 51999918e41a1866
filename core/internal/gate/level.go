package gate

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/sdk"
)

// checkLevel keeps operations out of the log that members of an earlier release could not decode. The feature level never
// goes down, so an operation that has passed is still allowed when it is applied.
func (s *Session) checkLevel(_ []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	tooNew := func(op sdk.Op) bool {
		needs := feature.Feature(op.Kind.Info().Level)
		return needs != 0 && !s.cfg.Store.Level().Has(needs)
	}
	at := slices.IndexFunc(op.Ops, tooNew)
	if at >= 0 {
		op = &op.Ops[at]
	} else if !tooNew(*op) {
		return nil
	}
	reason := fmt.Sprintf("the operation needs feature level %d, which 'grove member upgrade' turns on", op.Kind.Info().Level)
	return &sdk.Rejection{Op: at, Code: sdk.CodeUnimplemented, Reason: reason}
}
