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
	at, needs := slices.IndexFunc(op.Ops, func(part sdk.Op) bool { return part.Kind.IsExtension() }), feature.Feature(op.Kind.Info().Level)
	if at >= 0 {
		needs = feature.Extensions
	}
	if needs == 0 || s.cfg.Store.Level().Has(needs) {
		return nil
	}
	reason := fmt.Sprintf("the operation needs feature level %d, which 'grove member upgrade' turns on", needs)
	return &sdk.Rejection{Op: at, Code: sdk.CodeUnimplemented, Reason: reason}
}
