// Package histogram counts durations in buckets whose bounds double. It has no goroutine and no lock.
package histogram

import (
	"sync/atomic"
	"time"
)

// Counter counts durations. Many goroutines may use it at once.
type Counter struct {
	first   time.Duration
	buckets []atomic.Uint64 // the last has no bound
	sum     atomic.Int64
}

// New returns a counter with a number of bounds, from first on.
func New(first time.Duration, bounds int) *Counter {
	return &Counter{first: first, buckets: make([]atomic.Uint64, bounds+1)}
}

// Observe counts a duration.
func (c *Counter) Observe(took time.Duration) {
	i := 0
	for i < len(c.buckets)-1 && took > c.first<<i {
		i++
	}
	c.buckets[i].Add(1)
	c.sum.Add(int64(took))
}

// Before returns a function that counts a duration, and passes it to next unless that is nil.
func (c *Counter) Before(next func(time.Duration)) func(time.Duration) {
	return func(took time.Duration) {
		if c.Observe(took); next != nil {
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
	v, count := Values{Sum: time.Duration(c.sum.Load())}, uint64(0)
	for i := range c.buckets {
		count += c.buckets[i].Load()
		if v.Counts = append(v.Counts, count); i < len(c.buckets)-1 {
			v.Bounds = append(v.Bounds, c.first<<i)
		}
	}
	return v
}
