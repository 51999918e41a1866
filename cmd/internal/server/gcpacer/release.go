package gcpacer

import (
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// The bytes that the server allocates in a second tell how busy it is.
const (
	busyBytes  = 16 << 20
	quietBytes = 4 << 20
)

// minBurstBytes is the size of a burst that has caused several collections, so that one more adds little.
const minBurstBytes = 8 * busyBytes

// releaser returns the heap's headroom to the operating system when a burst of work is over. Go would keep it, because it
// expects the heap to grow to its goal again. Under a steady load the releaser does nothing between snapshots.
type releaser struct {
	snapshotDone atomic.Bool // a snapshot has ended since the last release; any goroutine may set it
	total        uint64      // bytes allocated up to the last tick
	burst        uint64      // bytes allocated in busy seconds since the last release
}

// inBurst reports whether the next quiet second will release memory.
func (r *releaser) inBurst() bool { return r.burst >= minBurstBytes }

// tick releases memory if that is due. The pacer calls it once a second.
func (r *releaser) tick(snapshotting bool) {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	before := r.total
	r.total = sample[0].Value.Uint64()
	if r.due(r.total-before, snapshotting) {
		debug.FreeOSMemory()
	}
}

// due takes the bytes allocated in the last second, and reports whether memory should be released now: in the first quiet
// second after a burst or a snapshot. A running snapshot postpones the release, because on a machine with two processors
// none would be left for the clients.
func (r *releaser) due(allocated uint64, snapshotting bool) bool {
	if allocated >= busyBytes {
		r.burst += allocated
	}
	if snapshotting || allocated > quietBytes {
		return false
	}
	if !r.snapshotDone.Swap(false) && !r.inBurst() {
		return false
	}
	r.burst = 0
	return true
}
