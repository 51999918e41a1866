package memlimit

import (
	"strconv"
	"time"
)

const (
	startupTime  = 10 * time.Second // in which the growth of a new process is normal
	minLeakBytes = 64 * mib         // a smaller frontend never counts as leaking
)

// Leak is a frontend whose memory is about to make the server refuse writes.
type Leak struct {
	PID   int
	Bytes int64 // that the process and its descendants use
	Limit int64 // that the server is about to reach
}

// LeakDetector tells a shortage that a frontend causes from a shortage that the data or other programs cause. One goroutine
// uses it.
type LeakDetector struct {
	watcher   *Watcher
	baselines map[int]baseline // by process id
}

// baseline has the bytes of a frontend and of the data when memory was last plentiful, or at the end of startupTime.
type baseline struct{ frontend, data int64 }

// NewLeakDetector returns a detector for the limits of w, which must not be nil.
func NewLeakDetector(w *Watcher) *LeakDetector { return &LeakDetector{watcher: w} }

// Check measures the frontends, given as the age of each process by its id, and returns the largest frontend that leaks.
func (d *LeakDetector) Check(ages map[int]time.Duration) (leak Leak, found bool) {
	if len(ages) == 0 {
		return Leak{}, false
	}
	w, baselines := d.watcher, make(map[int]baseline, len(ages))
	bounds, now := w.bounds(), w.usage()
	for pid, age := range ages {
		bytes := w.system.resident(strconv.Itoa(pid))
		base, known := d.baselines[pid]
		if !known || age < startupTime || now.isPlentiful(bounds) {
			base = baseline{bytes, now.data}
		}
		baselines[pid] = base
		for _, b := range bounds {
			if bytes > leak.Bytes && now.isLeak(b, bytes, base) {
				leak, found = Leak{pid, bytes, b.limit}, true
			}
		}
	}
	d.baselines = baselines
	return leak, found
}

// usage has the bytes of the data, the live heap and the frontends, as Measure counts them.
type usage struct {
	watcher               *Watcher
	data, live, frontends int64
}

func (w *Watcher) usage() usage {
	u := usage{watcher: w, data: w.last().data}
	u.live, _ = w.cfg.Runtime.Heap()
	if w.cfg.Limit > 0 {
		u.frontends = w.system.frontends()
	}
	return u
}

// headroom returns the bytes by which the data could grow within a limit, if a frontend freed so many bytes.
func (u usage) headroom(b bound, freed int64) int64 {
	b.others = max(b.others-freed, 0)
	return min(b.capacity(b.heap(u.watcher.cfg.NATS))-u.data, nearlyFull(u.watcher.usable(b, u.frontends-freed))-u.live)
}

func (u usage) isPlentiful(bounds []bound) bool {
	for _, b := range bounds {
		if u.headroom(b, 0) < b.limit/12 {
			return false
		}
	}
	return true
}

// isLeak reports whether the server is about to reach a limit because of a frontend of so many bytes.
func (u usage) isLeak(b bound, bytes int64, base baseline) bool {
	headroom, margin := u.headroom(b, 0), b.limit/50
	if headroom >= margin || bytes < max(b.limit/8, minLeakBytes) {
		return false
	}
	if bytes > b.limit/2 && b.source != sourceKey { // the kernel may soon kill the server
		return u.headroom(b, bytes) > headroom
	}
	growth := bytes - base.frontend
	without := u.headroom(b, growth)
	return growth >= b.limit/16 && without >= margin && without-headroom > u.data-base.data
}
