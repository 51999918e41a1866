// Package timing measures how long something takes, as the summaries of Apache ZooKeeper's metrics do: in milliseconds, with
// a count, a sum and quantiles.
package timing

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/grove-coordination/grove/cmd/internal/system/histogram"
)

// Quantiles are those that a Summary has.
var Quantiles = []float64{0.5, 0.9, 0.99, 0.999}

// window is how far back the quantiles reach, at least. They reach back twice as far at most.
const window = 5 * time.Minute

// Summary counts times. Count and sum are since the start of the process. Quantiles are about the last minutes, and exact to
// 1.6 %. All methods may be called by many goroutines at once.
type Summary struct {
	desc  *prometheus.Desc
	now   func() time.Time
	count atomic.Int64
	nanos atomic.Int64

	began  atomic.Int64 // Unix nanoseconds, when the window in use began
	inUse  atomic.Int32 // index in recent
	recent [2]histogram.Histogram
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
	s.recent[s.current()].Add(one, uint64(n))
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
	s.recent[next].Clear()
	if now-began >= 2*int64(window) { // nothing was counted for a whole window
		s.recent[i].Clear()
	}
	s.inUse.Store(next)
	return next
}

// Describe implements prometheus.Collector.
func (s *Summary) Describe(out chan<- *prometheus.Desc) { out <- s.desc }

// Collect implements prometheus.Collector.
func (s *Summary) Collect(out chan<- prometheus.Metric) {
	s.current()
	var merged histogram.Histogram
	merged.Merge(&s.recent[0])
	merged.Merge(&s.recent[1])
	quantiles, empty := make(map[float64]float64, len(Quantiles)), merged.Count() == 0
	for _, q := range Quantiles {
		quantiles[q] = float64(merged.Quantile(q)) / float64(time.Millisecond)
		if empty {
			quantiles[q] = math.NaN()
		}
	}
	sum := float64(s.nanos.Load()) / float64(time.Millisecond)
	out <- prometheus.MustNewConstSummary(s.desc, uint64(s.count.Load()), sum, quantiles)
}
