// Package histogram counts durations, and finds their quantiles to 1.6 %. It has no goroutine and no lock.
package histogram

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// The buckets grow with the value, as in an HDR histogram: 64 to every power of two.
const (
	subBits = 6
	subs    = 1 << subBits
	buckets = (65 - subBits) * subs
)

// Histogram counts durations. Its zero value is empty, and many goroutines may use it at once.
type Histogram struct{ counts [buckets]atomic.Uint64 }

// Add counts a duration n times. A negative duration counts as 0.
func (h *Histogram) Add(d time.Duration, n uint64) { h.counts[bucket(uint64(max(d, 0)))].Add(n) }

// Merge adds the counts of another histogram.
func (h *Histogram) Merge(other *Histogram) {
	for i := range h.counts {
		h.counts[i].Add(other.counts[i].Load())
	}
}

// Clear forgets all durations.
func (h *Histogram) Clear() {
	for i := range h.counts {
		h.counts[i].Store(0)
	}
}

// Count returns the number of durations.
func (h *Histogram) Count() (n uint64) {
	for i := range h.counts {
		n += h.counts[i].Load()
	}
	return n
}

// Quantile returns a duration that a part of all durations, such as 0.99, does not exceed. It returns 0 if there are none.
func (h *Histogram) Quantile(part float64) time.Duration {
	rank := uint64(math.Ceil(part * float64(h.Count())))
	var seen uint64
	for i := range h.counts {
		seen += h.counts[i].Load()
		if seen >= rank {
			return time.Duration(ceiling(i))
		}
	}
	return 0
}

// bucket returns the place of a value: itself while it is small, then its exponent and what is next to its first digit.
func bucket(v uint64) int {
	if v < subs {
		return int(v)
	}
	exponent := bits.Len64(v) - subBits - 1
	return exponent*subs + int(v>>exponent)
}

// ceiling returns the greatest value of a bucket.
func ceiling(i int) uint64 {
	if i < 2*subs {
		return uint64(i)
	}
	exponent := i/subs - 1
	return (uint64(i-exponent*subs)+1)<<exponent - 1
}
