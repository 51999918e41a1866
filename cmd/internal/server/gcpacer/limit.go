package gcpacer

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// leastGarbage is how much a process may allocate between two collections, whatever its limit.
const leastGarbage = 8 << 20

// Limit sets the collector's memory limit until the process exits, and raises it while the live data leaves no room below
// it. The collector would otherwise run without a pause, free nothing, and stall the work that ends the shortage. Like
// MakeRoom, Limit is called again by the end of each collection.
func Limit(bytes int64) {
	sample := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/released:bytes"}, {Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/scan/heap:bytes"},
	}
	metrics.Read(sample)
	value := func(i int) int64 { return int64(sample[i].Value.Uint64()) }
	overhead := value(0) - value(2) - value(3) - value(4)
	garbage := max(min(value(5), value(1))/4, value(1)/8, leastGarbage) // buffers without pointers cost a collection little
	debug.SetMemoryLimit(max(bytes, overhead+value(1)+garbage))
	runtime.AddCleanup(new(*byte), Limit, bytes)
}
