//go:build slow

package admit_test

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

// load is what a process holds.
type load struct {
	heap, goroutines, maps, files int
	instances                     int
}

func weigh(t *testing.T, w *world, cache string) (l load) {
	t.Helper()
	var stats runtime.MemStats
	for range 3 { // finalizers free machine code, and need a round of their own
		runtime.GC()
	}
	runtime.ReadMemStats(&stats)
	maps, _ := os.ReadFile("/proc/self/maps") // elsewhere there is nothing to count
	files, err := filepath.Glob(filepath.Join(cache, "*", "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, status := range w.door.Rules() {
		l.instances += status.Instances
	}
	l.heap, l.goroutines, l.maps, l.files = int(stats.HeapAlloc), runtime.NumGoroutine(), strings.Count(string(maps), "\n"), len(files)
	return l
}

// TestUpgradesLeaveNothing upgrades a rule a thousand times, in its long form ten thousand: what the process holds after
// all of them is what it held after a tenth.
func TestUpgradesLeaveNothing(t *testing.T) {
	cache := t.TempDir()
	w := machine(t, cache)
	upgrades := 1000
	if os.Getenv("GROVE_LONG") != "" {
		upgrades = 10_000
	}
	upgrade := func(i int) {
		digest := w.stage(string(Guest(Code(I32(int32(i)), 0x1a, I64(0))).Encode()))
		if refusal := w.install("r", rule(digest, "")); refusal != nil {
			t.Fatal(refusal)
		}
		if _, refusal := w.judge(set("/config/a", "x")); refusal != nil {
			t.Fatal(refusal)
		}
		clear(w.nodes)
	}
	for i := range upgrades / 10 {
		upgrade(i)
	}
	before := weigh(t, w, cache)
	for i := range upgrades - upgrades/10 {
		upgrade(upgrades + i)
	}
	after := weigh(t, w, cache)
	t.Logf("after %d: %+v, after %d: %+v", upgrades/10, before, upgrades, after)
	const slack = 3 // times as much, and a little, where what is held goes up and down
	if after.heap > slack*before.heap+1<<20 || after.goroutines > before.goroutines+slack || after.maps > before.maps+50 ||
		after.instances != before.instances || after.files > 512 {
		t.Error("it grows")
	}
}
