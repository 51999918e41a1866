package sleep

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleepEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for _, step := range []struct {
			asked, slept time.Duration
			goesOn       bool
		}{{0, 0, true}, {time.Second, time.Second, true}, {time.Hour, 2 * time.Second, false}, {0, 0, false}} {
			start := time.Now()
			goesOn := For(ctx, step.asked)
			if slept := time.Since(start); goesOn != step.goesOn || slept != step.slept {
				t.Errorf("%+v: %v after %v", step, goesOn, slept)
			}
		}
	})
}

// Loops that start at different times, and work for different times, wake at the same moments.
func TestPeriodicWorkWakesTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 100 * time.Millisecond
		start := time.Now()
		for i, work := range []time.Duration{0, 1, interval / 3, interval - 1} {
			For(t.Context(), work)
			For(t.Context(), ToNext(interval))
			if got, want := time.Since(start), time.Duration(i+1)*interval; got != want {
				t.Errorf("after work of %v the loop woke at %v, want %v", work, got, want)
			}
		}
	})
}
