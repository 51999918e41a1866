package gcpacer

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

const (
	roomyBytes = 128 << 20 // how much a busy heap may grow between two collections, at least
	smallHeap  = 16 << 20  // a heap with fewer live bytes keeps the default, so that an unused process stays small
)

// MakeRoom lets a process that makes much garbage collect less often while its heap is small, until it exits. A memory
// limit still holds. MakeRoom starts no goroutine and no timer: the end of each collection calls it again.
func MakeRoom() {
	if os.Getenv("GOGC") != "" {
		return
	}
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	if next := roomyPercent(sample[0].Value.Uint64()); next != sample[1].Value.Uint64() {
		debug.SetGCPercent(int(next))
	}
	runtime.AddCleanup(new(*byte), func(struct{}) { MakeRoom() }, struct{}{})
}

// roomyPercent returns the GC percent for so many live bytes.
func roomyPercent(live uint64) uint64 {
	if live < smallHeap {
		return 100
	}
	return max(100*roomyBytes/live, 100)
}
