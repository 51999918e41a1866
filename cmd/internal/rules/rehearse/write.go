package rehearse

import (
	"context"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// Try returns the verdict on a write to the nodes of source. It fails if it cannot read a node that the rule needs.
func (r *Rehearsal) Try(ctx context.Context, source Source, op *sdk.Op) (admit.Verdict, error) {
	tree := &live{ctx: ctx, source: source}
	verdict, _ := r.Judge(ctx, tree, 0, r.writer, op) // a fault is a refusal too
	return verdict, tree.err
}
