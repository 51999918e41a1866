package admit

import "github.com/grove-coordination/grove/core/internal/histogram"

// classes has ten classes. The first ends at a microsecond in nanoseconds, or at as much fuel. Each further one but the last
// goes four times as far.
var classes = histogram.Scale{First: 1000, Shift: 2, Bounds: 9}

// Histogram says how many values there were of which size.
type Histogram struct {
	Bounds []int64 `json:"bounds"` // the largest value of each class; the last class has none
	Counts []int64 `json:"counts"` // of each class, one more than bounds
}

func histogramOf(c *histogram.Counts) Histogram {
	bounds, counts := c.Read(classes)
	return Histogram{Bounds: bounds, Counts: counts}
}
