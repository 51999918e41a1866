package memlimit

import (
	"io/fs"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/core"
)

// Config is what a Watcher needs.
type Config struct {
	Limit   int64 // bytes for the server and its frontends, by the configuration; 0: none
	NATS    bool  // the server starts a NATS process
	Root    fs.FS // the root of the file system
	Runtime Runtime
	Logger  *slog.Logger
}

// samples is the number of measurements for which a shortage must last until it lowers the capacity.
const samples = 5

// Watcher measures the memory of the server. One goroutine calls Measure, and any may call the other methods. Those of a nil
// Watcher say that there is no limit.
type Watcher struct {
	cfg    Config
	system system

	planned atomic.Int64 // bytes to which the NATS process may grow at any moment

	// The goroutine that calls Measure owns these.
	goLimit int64  // that was set last
	cycles  uint64 // of the collector, at the last measurement
	quiet   int    // measurements since the last collection
	shrunk  bool   // the data has shrunk since the Watcher last started a collection
	warned  bool   // that the heap is nearly full

	mu     sync.Mutex // guards all below
	recent []sample   // the newest last; never empty
	data   int64      // bytes, as the node said last
	free   func()     // see OnShortage; nil for none
}

// sample is one measurement.
type sample struct {
	bound        // the tightest
	heap   int64 // bytes that Go may use
	steady int64 // the same, if other processes used only their share
	least  int64 // the smallest limit, whatever other processes use of it
	nats   int64 // bytes for the NATS process; 0: no limit
	spare  int64 // bytes by which the live heap may grow until it is nearly full; may be negative
	data   int64 // bytes of data at that time
}

// New returns a Watcher that has measured once, and has set the limit of the garbage collector. It returns nil if the
// server has no limit, which happens only on other systems than Linux.
func New(cfg Config) *Watcher {
	w := &Watcher{cfg: cfg, system: newSystem(cfg.Root)}
	if w.Measure(); len(w.recent) == 0 {
		return nil
	}
	return w
}

// bounds returns all limits of the server.
func (w *Watcher) bounds() (bounds []bound) {
	if w.cfg.Limit > 0 {
		bounds = append(bounds, bound{source: sourceKey, limit: w.cfg.Limit})
	}
	if limit := w.cfg.Runtime.GivenLimit(); limit > 0 {
		bounds = append(bounds, bound{source: sourceGo, limit: limit})
	}
	return append(bounds, w.system.bounds()...)
}

// Measure reads the limits and their use, and adjusts the garbage collector. It is called about once a second.
func (w *Watcher) Measure() {
	if w == nil {
		return
	}
	bounds := w.bounds()
	if len(bounds) == 0 {
		return
	}
	s := sample{heap: math.MaxInt64, steady: math.MaxInt64}
	goLimit, usable, frontends := int64(math.MaxInt64), int64(math.MaxInt64), int64(0)
	if w.cfg.Limit > 0 {
		frontends = w.system.frontends()
	}
	for _, b := range bounds {
		heap := b.heap(w.cfg.NATS)
		if heap < s.heap {
			s.bound, s.heap = b, heap
		}
		usable = min(usable, w.usable(b, frontends))
		if b.source != sourceGo {
			goLimit = min(goLimit, w.usable(b, frontends)/10*9) // Go's limit is soft, and the kernel needs memory for the process too
		}
		s.steady = min(s.steady, bound{source: b.source, limit: b.limit}.heap(w.cfg.NATS))
		s.least, s.nats = smallest(s.least, b.limit), smallest(s.nats, b.natsShare())
	}
	live, cycles := w.cfg.Runtime.Heap()
	s.spare = nearlyFull(usable) - live
	w.mu.Lock()
	s.data = w.data
	w.shrunk = w.shrunk || len(w.recent) > 0 && s.data < w.recent[len(w.recent)-1].data
	w.recent = append(w.recent[max(len(w.recent)+1-samples, 0):], s)
	free := w.free
	w.mu.Unlock()
	if free != nil && s.isShort() {
		free()
	}

	goLimit = min(goLimit, w.besideFrontends(bounds, frontends, live))
	// Below what the data needs, a limit would keep the collector busy and free nothing.
	w.limitCollector(smallest(max(goLimit, s.data/4*5+2*idleBytes), w.cfg.Runtime.GivenLimit()))
	w.refresh(s, cycles)
	w.CheckHeap()
}

// isShort reports whether the heap is close to nearly full.
func (s sample) isShort() bool { return s.spare < s.heap/8 }

// OnShortage makes Measure call free while memory is short, which is before the server refuses data for that reason.
func (w *Watcher) OnShortage(free func()) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.free = free
}

// nearlyFull returns the live bytes from which a heap counts as nearly full.
func nearlyFull(heap int64) int64 { return heap / 5 * 4 }

// limitCollector sets Go's limit, unless it is nearly that already: setting it stops all goroutines for a moment.
func (w *Watcher) limitCollector(limit int64) {
	if limit > 0 && max(limit-w.goLimit, w.goLimit-limit) > w.goLimit/64 {
		w.goLimit = limit
		w.cfg.Runtime.SetLimit(limit)
	}
}

// refresh starts a collection when the live heap was not measured lately, and either is nearly full, or lowers the capacity
// after deletes. Only a collection measures it, and an idle server has none for minutes.
func (w *Watcher) refresh(s sample, cycles uint64) {
	if w.quiet++; cycles != w.cycles {
		w.cycles, w.quiet = cycles, 0
	}
	if w.quiet >= 2 && (s.isShort() || w.shrunk && s.data+s.spare < s.capacity(s.heap)) {
		w.shrunk = false
		w.cfg.Runtime.Collect()
	}
}

// CheckHeap logs that the heap is nearly full, whatever fills it. It is cheap, and the goroutine that calls Measure calls it
// often: this may be the last line before the kernel ends a server that loads too much data.
func (w *Watcher) CheckHeap() {
	if w == nil {
		return
	}
	s := w.last()
	live, _ := w.cfg.Runtime.Heap()
	switch spare := nearlyFull(s.heap) - live; {
	case spare < 0 && !w.warned:
		w.warned = true
		w.cfg.Logger.Warn("the server uses nearly all of its memory", "used", live, "others", s.others, "limit", s.limit, "source", s.source)
	case spare > s.heap/4:
		w.warned = false
	}
}

// Budget implements core.Config.Memory. Garbage does not count, nor does a shortage that passes within seconds.
func (w *Watcher) Budget(data int64) core.MemoryBudget {
	if w == nil {
		return core.MemoryBudget{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.data = data
	last := w.recent[len(w.recent)-1]
	budget := core.MemoryBudget{Limit: last.limit, Steady: last.capacity(last.steady), Spare: max(last.spare, 1)}
	for _, s := range w.recent {
		// Sessions, watches and validators take memory too. The data may grow only by what they leave.
		budget.Capacity = max(budget.Capacity, min(s.capacity(s.heap), s.data+s.spare), s.leastCapacity())
	}
	budget.Capacity = min(budget.Capacity, budget.Steady)
	return budget
}

// Limit returns the tightest limit in bytes, and where it comes from.
func (w *Watcher) Limit() (bytes int64, source string) {
	s := w.last()
	return s.limit, s.source
}

// NATSLimit returns the limit for the garbage collector of the NATS process; 0: none.
func (w *Watcher) NATSLimit() int64 {
	if share := w.last().nats; share > 0 {
		return max(share/10*9-programBytes, idleBytes)
	}
	return 0
}

// FitFeed returns the size of the change log: the configured one, or less in a small server. The change log keeps data that
// was overwritten or deleted, and a snapshot keeps an older change log.
func (w *Watcher) FitFeed(configured int64) int64 { return smallest(configured, w.last().least/16) }

// InstanceBytes returns the memory for the instances of all modules; 0: no limit.
func (w *Watcher) InstanceBytes() uint64 { return uint64(w.last().least / 8) }

// SnapshotBytes returns the bytes of log after which a small server writes a snapshot, because a restart reads that log into
// memory. It returns 0 if the default of 64 MiB fits.
func (w *Watcher) SnapshotBytes() int {
	if bytes := w.last().least / 8; bytes < 64*mib {
		return int(bytes)
	}
	return 0
}

func (w *Watcher) last() sample {
	if w == nil {
		return sample{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.recent[len(w.recent)-1]
}
