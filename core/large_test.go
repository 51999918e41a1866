package core

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// The limit of requests is 64 MiB, but the server has little memory, and then the feature level of release 0.3.0.
func TestGateRefusesWhatTheClusterCannotTake(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", MaxData: 64 << 20, ClientMemory: 1 << 30, Memory: func(int64) MemoryBudget {
			return MemoryBudget{Limit: 256 << 20, Capacity: 90 << 20, Steady: 90 << 20}
		}})
		awaitLevel(t, n)
		c, _ := admitted(t, n, "plain", "")
		long := strings.Repeat("x", 17<<20)
		refuses := func(op sdk.Op, why string) {
			t.Helper()
			if m := c.ask(op); m.Code != sdk.CodeBadArguments || m.Result.Refusal == nil || !strings.Contains(m.Result.Refusal.Reason, why) {
				t.Errorf("%v, %.200v, want %q", m.Code, m.Result.Refusal, why)
			}
		}
		refuses(create("/a", long[100:]), "it needs members with 272 MiB of memory, and one has 256 MiB")
		refuses(create("/"+long[:8<<20], ""), "its paths and ACLs have more than 8 MiB")
		if r := c.ask(multiOf(create("/a", long[100:]), create("/b", ""))).Result.Multi; len(r) != 2 || r[0].Code != sdk.CodeBadArguments {
			t.Errorf("a multi does not fail at its first operation: %+v", r)
		}

		n.store.Update(func(m *fsm.Machine) { m.Level = feature.Level(feature.LargeRecords) - 1 })
		n.proposer.adoptLevel(n.store.Level())
		refuses(create("/a", long[:12<<20]), "more than 12 MiB need feature level 4")
		c.must(create("/a", long[:10<<20]))
		if _, err := n.proposer.offer(0, []byte(long), nil); !errors.Is(err, replica.ErrTooLarge) {
			t.Errorf("a record that release 0.3.0 cannot take: %v", err)
		}
	})
}

func TestLargeRequestsLengthenTheElectionTimeout(t *testing.T) {
	for maxData, want := range map[int]time.Duration{0: 0, 10 << 20: 0, 32 << 20: time.Second, 64 << 20: 2 * time.Second, 1 << 30: 2 * time.Second} {
		if got := allowedSilence(maxData); got != want {
			t.Errorf("%d bytes: %v, want %v", maxData, got, want)
		}
	}
}
