// Package histogram counts the durations that the log reports.
package histogram

import (
	"time"

	"github.com/grove-coordination/grove/core/base/histogram"
)

// Counter counts durations in buckets whose bounds double. Many goroutines may use it at once.
type Counter struct {
	scale  histogram.Scale
	counts histogram.Durations
}

// New returns a counter with a number of bounds, from first on.
func New(first time.Duration, bounds int) *Counter {
	return &Counter{scale: histogram.Scale{First: int64(first), Shift: 1, Bounds: bounds}}
}

// Observe counts a duration.
func (c *Counter) Observe(took time.Duration) { c.counts.Add(c.scale, took) }

// Before returns a function that counts a duration, and passes it to next unless that is nil.
func (c *Counter) Before(next func(time.Duration)) func(time.Duration) {
	return func(took time.Duration) {
		c.Observe(took)
		if next != nil {
			next(took)
		}
	}
}

// Values has the fields of sdk.Histogram.
type Values struct {
	Bounds []time.Duration
	Counts []uint64
	Sum    time.Duration
}

// Values returns what the counter has counted.
func (c *Counter) Values() Values {
	var v Values
	v.Bounds, v.Counts, v.Sum = c.counts.Read(c.scale)
	return v
}
