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
