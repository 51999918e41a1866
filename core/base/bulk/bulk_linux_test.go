package bulk

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAppendGivesTheBytesOfAppend(t *testing.T) {
	data := make([]byte, 3*piece+5)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // it never fails
	for _, have := range []int{0, 7, piece + 1} {
		for _, more := range []int{0, piece, piece + 1, 2*piece + 4} {
			for _, room := range []int{0, more} {
				b := append(make([]byte, 0, have+room), data[:have]...)
				if got := Append(b, data[have:have+more]); !bytes.Equal(got, data[:have+more]) {
					t.Errorf("%d bytes with room for %d, and %d more, give others", have, room, more)
				}
			}
		}
	}
}

// A cipher or a compressor fills the memory in one call, which Go cannot interrupt.
func TestGrownMemoryHasNoPageFaultsLeft(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	faults := func() int64 {
		var usage unix.Rusage
		if err := unix.Getrusage(unix.RUSAGE_THREAD, &usage); err != nil {
			t.Fatal(err)
		}
		return int64(usage.Minflt)
	}
	debug.FreeOSMemory()
	const size = 16 << 20
	b := Grow(nil, size)[:size]
	before := faults()
	_, _ = unix.Getrandom(b, 0) // the kernel writes it, so the race detector takes no faults of its own
	if got := faults() - before; got > size/page/10 {
		t.Errorf("filling the memory takes %d page faults", got)
	}
}
