package server

import (
	"context"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/memlimit"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// leakInterval is well below the five seconds after which a shortage of memory lowers the capacity.
const leakInterval = time.Second

// restartLeaking returns the task that restarts a frontend before its memory makes the server refuse writes. The task skips
// the built-in NATS process, which has its own share of the memory.
func (m memoryBudget) restartLeaking(supervisor *plugins.Supervisor, withNATS bool) task {
	return func(ctx context.Context) error {
		if m.watcher == nil {
			return nil
		}
		detector := memlimit.NewLeakDetector(m.watcher)
		tick := time.NewTimer(sleep.ToNext(leakInterval))
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-tick.C:
				tick.Reset(sleep.ToNext(leakInterval))
			}
			ages := map[int]time.Duration{}
			for _, p := range supervisor.Status() {
				if p.Usage != nil && p.Usage.PID != 0 && (!withNATS || p.Name != natsName) {
					ages[p.Usage.PID] = time.Since(p.Usage.Since)
				}
			}
			if leak, found := detector.Check(ages); found {
				supervisor.Kill(leak.PID, fmt.Sprintf("it used %d MiB of the member's %d MiB of memory and may have a leak",
					leak.Bytes>>20, leak.Limit>>20))
			}
		}
	}
}
