// Package asof notes when the updates of a copy were last known to be current.
package asof

import (
	"sync/atomic"
	"time"
)

// Clock belongs to the goroutine of a source. The zero value is ready for use.
type Clock struct {
	latest *atomic.Pointer[time.Time] // of the latest update
}

// Next returns the function AsOf of a new update, and stops the time of the previous update. If confirmed is the zero time,
// the new update begins with the time of the previous update. Any goroutine may call the function.
func (c *Clock) Next(confirmed time.Time) func() time.Time {
	own := new(atomic.Pointer[time.Time])
	own.Store(&confirmed)
	if c.latest != nil && confirmed.IsZero() {
		own.Store(c.latest.Load())
	}
	c.latest = own
	return func() time.Time { return *own.Load() }
}

// Confirm notes that the latest update was current at a time. It ignores the zero time.
func (c *Clock) Confirm(at time.Time) {
	if at.After(*c.latest.Load()) {
		c.latest.Store(&at)
	}
}
