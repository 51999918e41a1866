package rules

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// Requester can ask a server for the attributes of a node.
type Requester interface {
	Do(ctx context.Context, op sdk.Op) (sdk.Result, error)
}

// IsKeyRoot asks a server whether a node is a root of etcd's keys.
func IsKeyRoot(ctx context.Context, server Requester, path string) (bool, error) {
	result, err := server.Do(ctx, sdk.Op{Kind: sdk.OpGetNode, Path: path})
	switch {
	case errors.Is(err, sdk.CodeNoAuth): // as for the owner of a space below the root
		return path == admit.UsualKeyRoot, nil
	case errors.Is(err, sdk.CodeNoNode):
		return false, nil
	}
	return err == nil && result.Attributes != nil && result.Attributes.Revision > 0, err
}
