package replica

import (
	"log/slog"
	"testing"

	"go.uber.org/goleak"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

var discard = slog.New(slog.DiscardHandler)

// All goroutines have ended when the tests have, except for those that wait for an entry that raft has forgotten
// (hashicorp/raft, issue 498).
func TestMain(m *testing.M) {
	disktest.UseMemory()
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/grove-coordination/grove/core/replica.(*proposer).awaitOutcomes"))
}
