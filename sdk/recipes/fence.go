package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Fence returns checks for a multi. The server applies a multi that contains them only while the nodes of this hold exist,
// and so never after another program has got what was held. Otherwise the multi fails with sdk.CodeNoNode or
// sdk.CodeBadVersion. Any client that may read the nodes can send it. If the hold has ended, Fence returns the cause.
//
// The next holder of a [Job] or of a name in a [Group] has a node with the same path, and only Grove can tell the two apart.
// For these holds Fence reads the node, and the checks last until its data changes. ZooKeeper
// refuses that read with sdk.CodeUnimplemented. For all other holds Fence sends nothing, and works with ZooKeeper too.
func (h *Hold) Fence(ctx context.Context) ([]sdk.Op, error) {
	if err := h.Check(); err != nil {
		return nil, err
	}
	if h.owner.named {
		return h.fenceByZxid(ctx)
	}
	var checks []sdk.Op
	for _, node := range h.owner.nodes {
		checks = append(checks, sdk.Op{Kind: sdk.OpCheck, Path: node, Version: sdk.AnyVersion})
	}
	return slices.Clip(checks), nil // callers append to it
}

func (h *Hold) fenceByZxid(ctx context.Context) ([]sdk.Op, error) {
	node, err := h.client.Do(ctx, sdk.Op{Kind: sdk.OpGetNode, Path: h.Node()})
	switch {
	case errors.Is(err, sdk.CodeNoNode), err == nil && node.Stat.Czxid != h.Token():
		return nil, deletedError(h.Node())
	case err != nil:
		return nil, fmt.Errorf("fence: %w", err)
	}
	return []sdk.Op{{Kind: sdk.OpCheckZxid, Path: h.Node(), Zxid: node.Stat.Mzxid}}, nil
}

// holdKey is the key of the hold in a context.
type holdKey struct{}

// HoldOf returns the hold of a context that comes from [Lock.Do], [Election.Lead] or [Hold.Context]. It returns the
// innermost of several holds, and nil if there is none.
func HoldOf(ctx context.Context) *Hold {
	hold, _ := ctx.Value(holdKey{}).(*Hold)
	return hold
}
