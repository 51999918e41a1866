package server

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/memlimit"
)

// paceTime is how often it is looked whether the headroom of the heap still fits.
const paceTime = 100 * time.Millisecond

// paceCollector keeps the heap's headroom to what collections cost, until ctx ends: with a tree in which there is next to
// nothing to look through, doubling the heap between collections would buy nothing. GOGC in the environment has the last
// word. See "The server sets its own GC percent" in core/tree/DESIGN.md. It also has the memory measured, which sets
// Go's memory limit. Near that limit Go collects earlier than the headroom says.
func paceCollector(ctx context.Context, spare *spareMemory, memory *memlimit.Watcher) {
	paces := os.Getenv("GOGC") == ""
	tick := time.NewTicker(paceTime)
	defer tick.Stop()
	loading := time.NewTicker(paceTime / 10) // a snapshot fills the heap within moments
	defer loading.Stop()
	second := time.After(time.Second)
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	for percent := uint64(100); ; {
		select {
		case <-ctx.Done():
			return
		case <-loading.C:
			if memory.CheckHeap(); spare.node.Load() != nil {
				loading.Stop()
			}
		case <-second:
			if memory.Measure(); paces {
				spare.look()
			}
			second = time.After(time.Second)
		case <-tick.C:
			if memory.CheckHeap(); !paces {
				continue
			}
			metrics.Read(sample)
			next := headroom(sample[0].Value.Uint64(), sample[1].Value.Uint64())
			if 10*max(next, percent) > 11*min(next, percent) { // more than a tenth apart
				percent = next
				debug.SetGCPercent(int(next))
			}
		}
	}
}

// headroom is how much the heap may grow until the next collection, in percent of what is live: 32 MiB, half of what has to
// be scanned, and a sixteenth of all for sweeping it.
func headroom(live, scan uint64) uint64 {
	if live == 0 {
		return 100
	}
	return min(max(100*(32<<20+scan/2+live/16)/live, 5), 100)
}
