package client

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// MultiRead lets tests send a multiRead, which Client.Do refuses.
func MultiRead(ctx context.Context, c *Client, reads []sdk.Op) ([]sdk.OpResult, error) {
	reply, err := c.do(ctx, &sdk.Op{Kind: sdk.OpMultiRead, Ops: reads}, nil)
	return reply.Result.Multi, err
}
