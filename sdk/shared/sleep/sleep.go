// Package sleep waits for a time, unless a context ends first.
package sleep

import (
	"context"
	"time"
)

// For waits until d has passed or ctx has ended. It returns false if ctx has ended.
func For(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// ToNext returns the time until the next multiple of an interval on the clock: more than 0, and at most the interval.
// Periodic work waits for that time, so that an idle process wakes once for all such work. A wakeup costs more CPU time
// than most of the work.
func ToNext(interval time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(interval).Add(interval).Sub(now)
}
