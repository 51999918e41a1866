package http_test

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// A write for which the server has no room fails with the reason.
func TestShortageIsExplained(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for reason, cfg := range map[string]core.Config{
			"little memory":        {Memory: func(int64) core.MemoryBudget { return core.MemoryBudget{Limit: 1, Capacity: 1, Steady: 1} }},
			"of the disk are free": {MinFree: 1 << 62},
		} {
			a := serve(t, open(t, cfg), http.Config{})
			for address, body := range map[string]string{"/v1/node": `{"path":"/a"}`, "/v1/multi": `{"ops":[{"op":"create","path":"/a"}]}`} {
				if message := a.fails("POST", address, body, 500, "SystemError"); !strings.Contains(message, reason) {
					t.Errorf("%s: %q does not say %q", address, message, reason)
				}
			}
		}
	})
}
