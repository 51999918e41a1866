package subtree

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
)

// A silent server costs --timeout once, however many nodes are left.
func TestParallelStopsAtTheFirstTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := timeout.With(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		_, err := Parallel(ctx, make([]int, 10*MaxInFlight), func(ctx context.Context, _ int) (int, error) {
			<-ctx.Done()
			return 0, ctx.Err()
		})
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Second {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
	})
}
