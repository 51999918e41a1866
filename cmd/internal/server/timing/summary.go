// Package timing measures how long something takes, as the summaries of Apache ZooKeeper's metrics do: in milliseconds, with
// a count, a sum and quantiles.
package timing

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Quantiles are those that a Summary has.
var Quantiles = []float64{0.5, 0.9, 0.99, 0.999}

// window is how far back the quantiles reach, at least. They reach back twice as far at most.
const window = 5 * time.Minute

// Summary counts times. Count and sum are since the start of the process. Quantiles are about the last minutes, and exact to
// an eighth. All methods may be called by many goroutines at once.
type Summary struct {
	desc  *prometheus.Desc
	now   func() time.Time
	count atomic.Int64
	nanos atomic.Int64

	began  atomic.Int64 // Unix nanoseconds, when the window in use began
	inUse  atomic.Int32 // index in recent
	recent [2]histogram
}

// New is a Summary with a name and a help text for Prometheus.
func New(name, help string) *Summary {
	return newSummary(name, help, time.Now)
}

func newSummary(name, help string, now func() time.Time) *Summary {
	s := &Summary{desc: prometheus.NewDesc(name, help, nil, nil), now: now}
	s.began.Store(now().UnixNano())
	return s
}

// Observe counts one time.
func (s *Summary) Observe(took time.Duration) { s.Took(1, took, took) }

// Took counts several times: their number and their sum. For the quantiles all of them count as long as one does.
func (s *Summary) Took(n int, together, one time.Duration) {
	s.count.Add(int64(n))
	s.nanos.Add(int64(together))
	s.recent[s.current()].buckets[bucket(one)].Add(int64(n))
}

// Totals returns how many times were counted since the start, and their sum.
func (s *Summary) Totals() (count int64, sum time.Duration) {
	return s.count.Load(), time.Duration(s.nanos.Load())
}

// current is the histogram to count in. When its window is over, the other one is emptied and used.
func (s *Summary) current() int32 {
	i, now, began := s.inUse.Load(), s.now().UnixNano(), s.began.Load()
	if time.Duration(now-began).Abs() < window || !s.began.CompareAndSwap(began, now) {
		return i
	}
	next := 1 - i
	s.recent[next].clear()
	if now-began >= 2*int64(window) { // nothing was counted for a whole window
		s.recent[i].clear()
	}
	s.inUse.Store(next)
	return next
}

// Describe implements prometheus.Collector.
func (s *Summary) Describe(out chan<- *prometheus.Desc) { out <- s.desc }

// Collect implements prometheus.Collector.
func (s *Summary) Collect(out chan<- prometheus.Metric) {
	s.current()
	var merged [buckets]int64
	var total int64
	for i := range s.recent {
		for b := range merged {
			n := s.recent[i].buckets[b].Load()
			merged[b] += n
			total += n
		}
	}
	quantiles := make(map[float64]float64, len(Quantiles))
	for _, q := range Quantiles {
		quantiles[q] = quantile(&merged, total, q)
	}
	sum := float64(s.nanos.Load()) / float64(time.Millisecond)
	out <- prometheus.MustNewConstSummary(s.desc, uint64(s.count.Load()), sum, quantiles)
}

// buckets of a histogram: eight for each power of two of microseconds.
const buckets = 40 * 8

type histogram struct{ buckets [buckets]atomic.Int64 }

func (h *histogram) clear() {
	for i := range h.buckets {
		h.buckets[i].Store(0)
	}
}

// bucket is where a time is counted.
func bucket(took time.Duration) int {
	micros := uint64(max(took.Microseconds(), 0)) + 8
	power := bits.Len64(micros) - 4 // 8 to 15 have power 0
	return min(power*8+int(micros>>power)-8, buckets-1)
}

// middle is the time in the middle of a bucket, in milliseconds.
func middle(bucket int) float64 {
	power := bucket / 8
	low := float64(uint64(bucket%8+8)<<power) - 8
	return (low + float64(uint64(1)<<power-1)/2) / 1000
}

func quantile(counts *[buckets]int64, total int64, q float64) float64 {
	if total == 0 {
		return math.NaN()
	}
	rank := int64(math.Ceil(q * float64(total)))
	for b, n := range counts {
		if rank -= n; rank <= 0 {
			return middle(b)
		}
	}
	return middle(buckets - 1)
}
