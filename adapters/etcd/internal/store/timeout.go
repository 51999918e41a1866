package store

import (
	"context"
	"time"
)

// timePerKey is what the delete of one key may take on a busy machine.
const timePerKey = 100 * time.Microsecond

// DeleteTimeout returns the Timeout of a write that may delete all keys.
func (k *Keys) DeleteTimeout(ctx context.Context) time.Duration {
	status, _ := k.Status(ctx) // the write meets the same error
	return Timeout + time.Duration(status.Keys)*timePerKey
}
