// Package histogram counts values in buckets whose bounds grow by a fixed factor. It has no goroutine and no lock.
package histogram

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// MaxBounds limits the bounds of a [Scale].
const MaxBounds = 17

// Scale holds the upper bounds of the buckets. One more bucket takes the values above the last bound. All calls for one
// histogram pass the same scale, so that a histogram needs no constructor.
type Scale struct {
	First  int64 // the first bound
	Shift  int   // each further bound is the one before, shifted by so many bits
	Bounds int   // how many there are
}

func (s Scale) bucket(value int64) int {
	if value <= s.First {
		return 0
	}
	doublings := bits.Len64(uint64((value - 1) / s.First))
	return min((doublings+s.Shift-1)/s.Shift, s.Bounds)
}

// Counts counts values with one atomic addition each. Its zero value is empty.
type Counts struct{ buckets [MaxBounds + 1]atomic.Int64 }

// Add counts a value.
func (c *Counts) Add(s Scale, value int64) { c.buckets[s.bucket(value)].Add(1) }

// Merge adds the counts of another histogram.
func (c *Counts) Merge(other *Counts) {
	for i := range c.buckets {
		c.buckets[i].Add(other.buckets[i].Load())
	}
}

// Read returns the bounds, and the number of values in each bucket.
func (c *Counts) Read(s Scale) (bounds, counts []int64) {
	for i := range s.Bounds {
		bounds = append(bounds, s.First<<(i*s.Shift))
	}
	for i := range s.Bounds + 1 {
		counts = append(counts, c.buckets[i].Load())
	}
	return bounds, counts
}

// Durations counts durations and their sum. Its zero value is empty.
type Durations struct {
	counts Counts
	sum    atomic.Int64
}

// Add counts a duration.
func (d *Durations) Add(s Scale, took time.Duration) {
	d.counts.Add(s, int64(took))
	if took > 0 {
		d.sum.Add(int64(took))
	}
}

// Read returns the bounds, the number of durations up to each bound and then of all, and their sum.
func (d *Durations) Read(s Scale) (bounds []time.Duration, within []uint64, sum time.Duration) {
	nanos, counts := d.counts.Read(s)
	for _, bound := range nanos {
		bounds = append(bounds, time.Duration(bound))
	}
	var total uint64
	for _, count := range counts {
		total += uint64(count)
		within = append(within, total)
	}
	return bounds, within, time.Duration(d.sum.Load())
}
