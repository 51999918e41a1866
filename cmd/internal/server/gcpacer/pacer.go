package gcpacer

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// The intervals at which the pacer looks at the heap.
const (
	paceInterval    = 100 * time.Millisecond
	loadingInterval = 10 * time.Millisecond // until the data is loaded, because a snapshot fills the heap within moments
	measureInterval = time.Second
)

// Limiter keeps the process within its memory limit. The pacer calls both methods from one goroutine.
type Limiter interface {
	// Measure reads the limit and the memory in use. The pacer calls it once a second.
	Measure()
	// CheckHeap warns if the heap is nearly full. The pacer calls it often, so it must be cheap.
	CheckHeap()
}

// Pacer adjusts the garbage collector from one goroutine. Returning memory occupies a processor without interruption, and
// setting the GC percent meanwhile would stop all goroutines until that is over; one goroutine never does both at once.
type Pacer struct {
	limiter      Limiter
	snapshotting atomic.Pointer[func() bool] // nil until Loaded is called
	releaser     releaser
	percent      uint64 // the GC percent in force; only the goroutine uses it

	cancel  context.CancelFunc
	running sync.WaitGroup
}

// Start starts a pacer. Its goroutine runs until ctx ends or Stop is called.
func Start(ctx context.Context, limiter Limiter) *Pacer {
	return start(ctx, limiter, os.Getenv("GOGC") == "")
}

// Watch starts a pacer that only calls the limiter, and leaves the garbage collector alone.
func Watch(ctx context.Context, limiter Limiter) *Pacer { return start(ctx, limiter, false) }

func start(ctx context.Context, limiter Limiter, tune bool) *Pacer {
	p := &Pacer{limiter: limiter, percent: 100}
	ctx, p.cancel = context.WithCancel(ctx)
	p.running.Go(func() { p.run(ctx, tune) })
	return p
}

// Stop ends the pacer's goroutine and waits for it. The last GC percent stays in force.
func (p *Pacer) Stop() {
	p.cancel()
	p.running.Wait()
}

// Loaded tells the pacer that the server has loaded its data. snapshotting reports whether a snapshot is being written.
func (p *Pacer) Loaded(snapshotting func() bool) { p.snapshotting.Store(&snapshotting) }

// SnapshotDone tells the pacer that a snapshot has ended, so that the old state which it kept is garbage.
func (p *Pacer) SnapshotDone() { p.releaser.snapshotDone.Store(true) }

func (p *Pacer) run(ctx context.Context, tune bool) {
	pace := time.NewTimer(sleep.ToNext(paceInterval))
	defer pace.Stop()
	loading := time.NewTicker(loadingInterval)
	defer loading.Stop()
	measure := time.After(measureInterval)
	for {
		select {
		case <-ctx.Done():
			return
		case <-loading.C:
			p.limiter.CheckHeap()
			if p.snapshotting.Load() != nil {
				loading.Stop()
			}
		case <-pace.C:
			pace.Reset(sleep.ToNext(paceInterval))
			p.limiter.CheckHeap()
			if tune {
				p.setPercent()
			}
		case <-measure:
			p.limiter.Measure()
			if tune {
				snapshotting := p.snapshotting.Load()
				p.releaser.tick(snapshotting != nil && (*snapshotting)())
			}
			// Not a ticker: the releaser needs about a whole second after a slow release.
			measure = time.After(measureInterval - paceInterval + sleep.ToNext(paceInterval))
		}
	}
}

// setPercent sets the GC percent to the headroom of the present heap, if the two differ by more than a tenth.
func (p *Pacer) setPercent() {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	metrics.Read(sample)
	next := headroom(sample[0].Value.Uint64(), sample[1].Value.Uint64(), p.releaser.inBurst())
	if 10*max(next, p.percent) > 11*min(next, p.percent) {
		p.percent = next
		debug.SetGCPercent(int(next))
	}
}

// headroom returns how much the heap may grow until the next collection, in percent of the live bytes: 32 MiB, plus half of
// the bytes to scan, plus a sixteenth of the live bytes for sweeping. A small heap may double, or grow fivefold in a burst,
// after which the releaser returns that memory.
func headroom(live, scan uint64, burst bool) uint64 {
	if live == 0 {
		return 100
	}
	most := uint64(100)
	if burst {
		most = 400
	}
	return min(max(100*(32<<20+scan/2+live/16)/live, 5), most)
}
