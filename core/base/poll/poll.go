// Package poll waits for conditions that nothing signals. It serves the rare steps of operators' requests, not reads or
// writes.
package poll

import (
	"context"
	"time"
)

const interval = 2 * time.Millisecond

// Until calls done until it returns true, and reports whether that happened before the timeout and before ctx ended.
func Until(ctx context.Context, timeout time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
	return true
}
