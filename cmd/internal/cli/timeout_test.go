package cli

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// TestTimeoutEndsChildContexts checks that a child context ends with the same error, so that the user gets the right
// message.
func TestTimeoutEndsChildContexts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		program, interrupt := context.WithCancel(t.Context())
		for want, end := range map[error]func(){
			context.DeadlineExceeded: func() { time.Sleep(2 * time.Second) },
			context.Canceled:         interrupt,
		} {
			ctx, cancel := WithTimeout(context.WithoutCancel(program), time.Second)
			if errors.Is(want, context.Canceled) {
				cancel()
				ctx, cancel = WithTimeout(program, time.Second)
			}
			below, stop := context.WithTimeout(ctx, time.Hour)
			end()
			synctest.Wait()
			if err := below.Err(); !errors.Is(err, want) {
				t.Errorf("%v, want %v", err, want)
			}
			stop()
			cancel()
		}
	})
}

// TestRetry checks that Retry repeats a change after a lost connection, and after no other error.
func TestRetry(t *testing.T) {
	for _, test := range []struct {
		losses, calls int
		then, want    error
	}{
		{0, 1, nil, nil},
		{3, 4, nil, nil},
		{3, 4, sdk.CodeNoAuth, sdk.CodeNoAuth},
		{99, maxAttempts, nil, sdk.CodeConnectionLoss},
	} {
		calls := 0
		err := Retry(t.Context(), func() error {
			if calls++; calls <= test.losses {
				return fmt.Errorf("create /a: %w", sdk.CodeConnectionLoss)
			}
			return test.then
		})
		if !errors.Is(err, test.want) || calls != test.calls {
			t.Errorf("%d losses: %v after %d calls, want %v after %d", test.losses, err, calls, test.want, test.calls)
		}
	}
}

// A silent server costs --timeout once, however many nodes are left.
func TestParallelStopsAtTheFirstTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := WithTimeout(t.Context(), time.Second)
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
