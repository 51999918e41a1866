package core

import (
	"context"

	"github.com/grove-coordination/grove/core/internal/natsnodes"
	"github.com/grove-coordination/grove/sdk"
)

// CheckFrontendIdentity returns an error that wraps sdk.CodeNoAuth if a frontend may not use its own identity now, because
// it would lock out the same frontend on a member of an earlier release.
func (n *Node) CheckFrontendIdentity(ctx context.Context, id sdk.Identity) error {
	if id != natsnodes.Identity {
		return nil
	}
	return n.natsNodes.CheckIdentity(ctx)
}
