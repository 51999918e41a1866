package server

import (
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"

	"github.com/grove-coordination/grove/core"
)

// The bytes that the server allocates in a second tell how busy it is.
const (
	busyBytes  = 16 << 20
	quietBytes = 4 << 20
)

// spareMemory returns the heap's headroom to the operating system when a burst of work is over. Go would keep it, because it
// expects the heap to grow to its goal again. Under a steady load spareMemory does nothing between snapshots.
type spareMemory struct {
	snapshot atomic.Bool               // a snapshot has ended, so the old state that it kept is garbage
	node     atomic.Pointer[core.Node] // nil until it is open
	total    uint64                    // bytes that were allocated until the last look
	burst    uint64                    // bytes that were allocated in busy seconds since memory was last returned
}

// look is called once a second. Returning memory occupies a processor without interruption, and setting the GC percent would
// stop all goroutines until that is over. So one goroutine does both.
func (s *spareMemory) look() {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	before, node := s.total, s.node.Load()
	if s.total = sample[0].Value.Uint64(); s.due(s.total-before, node != nil && node.Activity().Snapshot) {
		debug.FreeOSMemory()
	}
}

// due takes the bytes that were allocated in the last second, and reports whether memory should be returned now. A burst
// must be large enough to have caused several collections, so that one more adds little. A running snapshot postpones it: on
// two processors, none would be left for the clients.
func (s *spareMemory) due(allocated uint64, snapshotRuns bool) bool {
	if allocated >= busyBytes {
		s.burst += allocated
	}
	if snapshotRuns || allocated > quietBytes || !s.snapshot.Swap(false) && s.burst < 8*busyBytes {
		return false
	}
	s.burst = 0
	return true
}
