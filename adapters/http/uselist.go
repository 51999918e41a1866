package http

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/usage"
)

// useList shows what users and spaces have of their limits.
type useList struct {
	list func(ctx context.Context, who []sdk.Identity) ([]usage.Use, error) // may be nil
}

func (h useList) routes() []route { return []route{{"GET /v1/uses", "", plain, h.getUses}} }

// getUses answers with the uses that the caller may see.
func (h useList) getUses(c *call) (any, error) {
	if h.list == nil {
		return nil, answered(sdk.CodeUnimplemented, "")
	}
	who, err := c.identities()
	if err != nil {
		return nil, err
	}
	list, err := h.list(c.ctx, who)
	if err != nil {
		return nil, err
	}
	return map[string]any{"uses": append([]usage.Use{}, list...)}, nil
}
