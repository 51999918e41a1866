package bench

import (
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/histogram"
)

// times holds how long operations have taken.
type times struct {
	histogram.Histogram
	sum, most time.Duration
}

func (t *times) add(d time.Duration) {
	d = max(d, 0)
	t.Add(d, 1)
	t.sum += d
	t.most = max(t.most, d)
}

func (t *times) merge(other *times) {
	t.Merge(&other.Histogram)
	t.sum += other.sum
	t.most = max(t.most, other.most)
}

// quantile returns a time that a part of all does not exceed, and at most the longest one.
func (t *times) quantile(part float64) time.Duration { return min(t.Quantile(part), t.most) }

func (t *times) mean() time.Duration { return t.sum / time.Duration(max(t.Count(), 1)) }
