package txn

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// WithoutStrayModes returns op, or a copy in which only those operations have a mode whose records have one. A frontend can
// set the field for any kind. Validators would then take a set for one of a sequential node, and judge another path.
func WithoutStrayModes(op *sdk.Op) *sdk.Op {
	stray := func(op *sdk.Op) bool { return op.Mode != 0 && !op.Kind.Info().Request.Mode }
	clean := op
	for i := range op.Ops {
		if !stray(&op.Ops[i]) {
			continue
		}
		if clean == op {
			clean = new(*op)
			clean.Ops = slices.Clone(op.Ops)
		}
		clean.Ops[i].Mode = 0
	}
	if stray(op) {
		clean = new(*clean)
		clean.Mode = 0
	}
	return clean
}
