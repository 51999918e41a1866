package memlimit

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// Runtime is Go's memory management, as a Watcher uses it.
type Runtime interface {
	// GivenLimit returns GOMEMLIMIT in bytes; 0: none.
	GivenLimit() int64
	// SetLimit sets the limit of the garbage collector.
	SetLimit(bytes int64)
	// Heap returns the bytes in use without garbage, as the last collection found them, and the number of collections.
	Heap() (live int64, cycles uint64)
	// Collect collects garbage.
	Collect()
}

// Process is the Runtime of this process.
type Process struct{}

// givenLimit is read before anything sets another limit.
var givenLimit = smallest(debug.SetMemoryLimit(-1))

// GivenLimit implements Runtime.
func (Process) GivenLimit() int64 { return givenLimit }

// SetLimit implements Runtime.
func (Process) SetLimit(bytes int64) { debug.SetMemoryLimit(bytes) }

// Heap implements Runtime. The stacks of goroutines count too.
func (Process) Heap() (live int64, cycles uint64) {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}, {Name: "/gc/cycles/total:gc-cycles"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() + s[1].Value.Uint64()), s[2].Value.Uint64()
}

// Collect implements Runtime.
func (Process) Collect() { runtime.GC() }

// SharedProcess is the Runtime of a process whose garbage collector belongs to another program. It only measures.
type SharedProcess struct{ Process }

// GivenLimit implements Runtime. It returns the limit that the program has set last.
func (SharedProcess) GivenLimit() int64 {
	s := []metrics.Sample{{Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(s)
	return smallest(int64(s[0].Value.Uint64()))
}

// SetLimit implements Runtime, and does nothing.
func (SharedProcess) SetLimit(int64) {}

// Collect implements Runtime, and does nothing.
func (SharedProcess) Collect() {}
