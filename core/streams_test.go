package core

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk/access"
)

func TestMemoryLimitsTheNumberOfStreams(t *testing.T) {
	simulate(t, func(t *testing.T) {
		budget := MemoryBudget{Limit: 2 * limitPerStream, Capacity: 4 << 20, Steady: 4 << 20}
		w := openTeamsOn(t, Config{ID: "n1", Memory: func(int64) MemoryBudget { return budget }})
		for _, name := range []string{"ruby", "bill", "ruby"} {
			w.do(access.Request{Do: access.SetStream, Name: name})
		}
		if _, err := w.try(access.Request{Do: access.SetStream, Name: "nora", Paths: []string{"/a"}}); err == nil || !strings.Contains(err.Error(), "allows 2 streams") {
			t.Errorf("the third stream: %v", err)
		}
	})
}
