package core

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// CheckFrontendIdentity returns nil.
//
// Deprecated: A frontend may always use its identity, because no member can run release 0.2.0.
func (n *Node) CheckFrontendIdentity(context.Context, sdk.Identity) error { return nil }
