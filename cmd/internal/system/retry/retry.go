// Package retry repeats a request whose reply was lost.
package retry

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

// maxAttempts limits how often IfLost calls a change.
const maxAttempts = 5

// IfLost calls change again if the connection was lost before the reply, which happens when the cluster elects a new leader.
// The change must be idempotent.
func IfLost(ctx context.Context, change func() error) (err error) {
	for range maxAttempts {
		err = change()
		if !errors.Is(err, sdk.CodeConnectionLoss) || ctx.Err() != nil {
			return err
		}
	}
	return err
}
