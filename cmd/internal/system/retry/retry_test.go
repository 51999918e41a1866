package retry

import (
	"errors"
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// TestIfLost checks that IfLost repeats a change after a lost connection, and after no other error.
func TestIfLost(t *testing.T) {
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
		err := IfLost(t.Context(), func() error {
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
