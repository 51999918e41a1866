package cli

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

// maxAttempts limits how often Retry calls a change.
const maxAttempts = 5

// Retry calls change again if the connection was lost before the reply, which happens when the cluster elects a new leader.
// The change must be idempotent.
func Retry(ctx context.Context, change func() error) (err error) {
	for range maxAttempts {
		if err = change(); !errors.Is(err, sdk.CodeConnectionLoss) || ctx.Err() != nil {
			return err
		}
	}
	return err
}
