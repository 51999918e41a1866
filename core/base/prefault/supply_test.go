package prefault

import (
	"bytes"
	"testing"
	"testing/synctest"
)

// A user takes 30 MB in two sizes and fills each slice. None has been handed out before, and no goroutine is left.
func TestSlicesAreFresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ones := New(), bytes.Repeat([]byte{1}, 1<<16)
		for i := range 800 {
			size := []int{10_000, 1 << 16}[i%2]
			b := s.Allocate(size)
			if zeros := bytes.Count(b, []byte{0}); len(b) != size || zeros != size {
				t.Fatalf("slice %d has %d bytes and %d zeros, want %d", i, len(b), zeros, size)
			}
			copy(b, ones)
		}
		if ahead := len(<-s.bySize[1<<16].next) << 16; ahead < leastAhead || ahead > mostAhead+1<<16 {
			t.Errorf("the next batch has %d bytes", ahead)
		}
	})
}
