package scheduler

import (
	"testing"
	"time"
)

// Pipelines have reached a high rate. Then 500 clients follow whose writes cost more, and who fit into the window.
func TestWindowShrinksForWritesThatCostMore(t *testing.T) {
	var w window
	now := time.Unix(1, 0) // no probe is due in the next nine seconds
	run := func(periods int, rate float64, took time.Duration, waits bool) float64 {
		for range periods {
			now = now.Add(period)
			w.written(took)
			w.advance(now, load{rate: rate * SmallWrite, full: waits, hungry: waits})
		}
		return w.size() / SmallWrite
	}
	wide := run(10, 150_000, time.Millisecond, true)
	if wide < 500 {
		t.Fatalf("the pipelines get a window of only %.0f writes", wide)
	}
	if got := run(10, 100, 10*time.Millisecond, false); got != wide {
		t.Errorf("a few slow writes have changed the window from %.0f to %.0f writes", wide, got)
	}
	if got := run(10, 25_000, 20*time.Millisecond, false); got > 100 {
		t.Errorf("the window stays at %.0f writes, although they queue", got)
	}
}
