package gcpacer

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

const (
	roomyBytes = 128 << 20 // how much a busy heap may grow between two collections, at least
	smallHeap  = 16 << 20  // a heap with fewer live bytes keeps the default, so that an unused process stays small
)

// MakeRoom lets a process that makes much garbage collect less often while its heap is small, until it exits. A memory
// limit still holds. MakeRoom starts no goroutine and no timer: the end of each collection calls it again.
func MakeRoom() { afterEachCollection(func(live, _ uint64) uint64 { return roomyPercent(live) }) }

// FollowData is for a command that holds the data of many nodes. Until the process exits, its heap may grow between two
// collections by the bytes that a collection must scan, and not by that data.
func FollowData() { followData.Do(func() { afterEachCollection(dataPercent) }) }

var followData sync.Once

func dataPercent(live, scan uint64) uint64 { return headroom(live, 2*scan, false) }

// afterEachCollection sets the GC percent now, and again at the end of each collection. It does nothing if GOGC is set.
func afterEachCollection(percent func(live, scan uint64) uint64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}, {Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	if next := percent(sample[0].Value.Uint64(), sample[1].Value.Uint64()); next != sample[2].Value.Uint64() {
		debug.SetGCPercent(int(next))
	}
	runtime.AddCleanup(new(*byte), afterEachCollection, percent)
}

// roomyPercent returns the GC percent for so many live bytes.
func roomyPercent(live uint64) uint64 {
	if live < smallHeap {
		return 100
	}
	return max(100*roomyBytes/live, 100)
}
