package core

import (
	"testing"
	"time"
)

// The linger follows the rate of writes up and down again, within its bounds.
func TestLingerGrowsWithTheRate(t *testing.T) {
	l, now := linger{base: 4 * time.Millisecond}, time.Now()
	for _, step := range []struct {
		perSecond int
		want      time.Duration
	}{{100, 4}, {1000, 4}, {2000, 8}, {50000, 16}, {500, 4}} {
		for range 30 {
			now = now.Add(10 * time.Millisecond)
			l.record(now, step.perSecond/100, true)
		}
		if got := l.until.Sub(now); got != step.want*time.Millisecond {
			t.Errorf("at %d writes a second the reader lingers for %v, want %d ms", step.perSecond, got, step.want)
		}
	}
}
