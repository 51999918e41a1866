package timeout

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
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
			ctx, cancel := With(context.WithoutCancel(program), time.Second)
			if errors.Is(want, context.Canceled) {
				cancel()
				ctx, cancel = With(program, time.Second)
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
