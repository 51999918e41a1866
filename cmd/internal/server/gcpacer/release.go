package gcpacer

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// The bytes that the server allocates in a second tell how busy it is.
const (
	busyBytes  = 16 << 20
	quietBytes = 4 << 20
	idleBytes  = 256 << 10
)

// An idle process releases memory after idleSeconds, if it has allocated minGarbage and an eighth of its live bytes since
// the last release. That happens after its start, and then about as often as Go collects an idle heap anyway.
const (
	idleSeconds = 3
	minGarbage  = 2 << 20
)

// minBurstBytes is the size of a burst that has caused several collections, so that one more adds little.
const minBurstBytes = 8 * busyBytes

// releaser returns the heap's headroom to the operating system when a burst of work is over. Go would keep it, because it
// expects the heap to grow to its goal again. For the same reason the garbage of an idle process would double its heap.
// Under a steady load the releaser does nothing between snapshots.
type releaser struct {
	snapshotDone atomic.Bool // a snapshot has ended since the last release; any goroutine may set it
	total        uint64      // bytes allocated up to the last tick
	burst        uint64      // bytes allocated in busy seconds since the last release
	garbage      uint64      // bytes allocated in all seconds since the last release
	idle         int         // seconds in a row
}

// inBurst reports whether the next quiet second will release memory.
func (r *releaser) inBurst() bool { return r.burst >= minBurstBytes }

// Release returns unused memory to the operating system as a Pacer does, until ctx ends, in a process without a Pacer.
func Release(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	for r := new(releaser); sleep.For(ctx, sleep.ToNext(measureInterval)); {
		r.tick(false)
	}
}

// tick releases memory if that is due. The pacer calls it once a second.
func (r *releaser) tick(snapshotting bool) {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	before := r.total
	r.total = sample[0].Value.Uint64()
	if r.due(r.total-before, sample[1].Value.Uint64(), snapshotting) {
		debug.FreeOSMemory()
	}
}

// due takes the bytes allocated in the last second and the live bytes, and reports whether memory should be released now: in
// the first quiet second after a burst or a snapshot, or when an idle process has garbage. A running snapshot postpones the
// release, because on a machine with two processors none would be left for the clients.
func (r *releaser) due(allocated, live uint64, snapshotting bool) bool {
	r.garbage += allocated
	r.idle++
	if allocated > idleBytes {
		r.idle = 0
	}
	if allocated >= busyBytes {
		r.burst += allocated
	}
	if snapshotting || allocated > quietBytes {
		return false
	}
	idleWithGarbage := r.idle >= idleSeconds && r.garbage >= minGarbage+live/8
	if !r.snapshotDone.Swap(false) && !r.inBurst() && !idleWithGarbage {
		return false
	}
	r.burst, r.garbage = 0, 0
	return true
}
