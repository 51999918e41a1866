//go:build slow

package gcpacer

import (
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

// The limit rises above live data that exceeds it, and returns when that data is gone.
func TestTheLimitFollowsTheLiveData(t *testing.T) {
	const inChild = "GCPACER_TEST_CHILD"
	if os.Getenv(inChild) == "" { // Limit lasts until the process exits
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), inChild+"=1", "GORACE=atexit_sleep_ms=0")
		if output, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		return
	}
	collectUntil := func(least, most int64) {
		t.Helper()
		for began := time.Now(); ; runtime.GC() {
			limit := debug.SetMemoryLimit(-1)
			if least <= limit && limit <= most {
				return
			}
			if time.Since(began) > time.Minute {
				t.Fatalf("the limit stays at %d MiB, want %d to %d", limit>>20, least>>20, most>>20)
			}
		}
	}
	const limit = 64 << 20
	Limit(limit)
	collectUntil(limit, limit)
	pointers := make([]*byte, 2*limit/8) // untouched, so it takes no real memory
	collectUntil(2*limit+limit/2, 4*limit)
	runtime.KeepAlive(pointers)
	buffer := make([]byte, 2*limit)
	collectUntil(2*limit+limit/4, 2*limit+limit/2-1)
	runtime.KeepAlive(buffer)
	collectUntil(limit, limit)
}
