package timing

import (
	"math"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

func read(t *testing.T, s *Summary) *dto.Summary {
	t.Helper()
	out := make(chan prometheus.Metric, 1)
	s.Collect(out)
	var m dto.Metric
	if err := (<-out).Write(&m); err != nil {
		t.Fatal(err)
	}
	return m.GetSummary()
}

// at returns a quantile of a Summary.
func at(s *dto.Summary, q float64) float64 {
	for _, one := range s.GetQuantile() {
		if one.GetQuantile() == q {
			return one.GetValue()
		}
	}
	return -1
}

// The quantiles are those of the times that were counted, to 1.6 %.
func TestQuantiles(t *testing.T) {
	s := New("x", "x")
	for i := range 1000 {
		s.Observe(time.Duration(i+1) * time.Millisecond)
	}
	got := read(t, s)
	if got.GetSampleCount() != 1000 || got.GetSampleSum() != 500500 {
		t.Errorf("count %d, sum %v", got.GetSampleCount(), got.GetSampleSum())
	}
	for q, want := range map[float64]float64{0.5: 500, 0.9: 900, 0.99: 990} {
		if value := at(got, q); math.Abs(value-want) > want/64 {
			t.Errorf("quantile %v: %v ms, want about %v", q, value, want)
		}
	}
}

// Old times leave the quantiles, and stay in count and sum.
func TestQuantilesForget(t *testing.T) {
	now := time.Unix(0, 0)
	s := newSummary("x", "x", func() time.Time { return now })
	if !math.IsNaN(at(read(t, s), 0.5)) {
		t.Error("a quantile of nothing")
	}
	s.Took(100, 100*time.Second, time.Second)
	now = now.Add(window)
	s.Took(100, 100*time.Millisecond, time.Millisecond)
	if value := at(read(t, s), 0.99); value < 800 {
		t.Errorf("after one window: %v ms", value)
	}
	now = now.Add(window)
	s.Took(100, 100*time.Millisecond, time.Millisecond)
	got := read(t, s)
	if value := at(got, 0.99); value > 1.2 || got.GetSampleCount() != 300 || got.GetSampleSum() != 100200 {
		t.Errorf("after two windows: %v ms, count %d, sum %v", value, got.GetSampleCount(), got.GetSampleSum())
	}
	now = now.Add(3 * window)
	if !math.IsNaN(at(read(t, s), 0.5)) {
		t.Error("a quantile of times long ago")
	}
}
