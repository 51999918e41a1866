package audit

import (
	"io"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
)

// TestALongEntryIsWrittenInChunks: it counts as written only if the file has got its last line.
func TestALongEntryIsWrittenInChunks(t *testing.T) {
	long := &line{Path: strings.Repeat("x", fileChunk/10)}
	size := len(appendLine(nil, long))
	for room, want := range map[int]int{0: 0, size: 1, 10 * size: 1, 30*size - 1: 1, 30 * size: 2, 31*size - 1: 2, 31 * size: 3} {
		left := room
		out := chunks{write: func(text []byte) (int, error) {
			if len(text) > fileChunk+size {
				t.Errorf("a chunk has %d bytes", len(text))
			}
			n := min(left, len(text))
			if left -= n; n < len(text) {
				return n, io.ErrShortWrite
			}
			return n, nil
		}}
		for _, lines := range []int{1, 29, 1} {
			for range lines {
				out.add(long)
			}
			out.endEntry()
		}
		out.flush()
		if out.whole != want {
			t.Errorf("with room for %d bytes, %d entries count as written; want %d", room, out.whole, want)
		}
	}
}

func TestDeletedNodesCountAsMemory(t *testing.T) {
	paths := []string{strings.Repeat("x", 1000)}
	if size := sizeOf(&core.Audited{Ended: paths, Deleted: paths, Cleared: paths}); size < 3000 {
		t.Errorf("the size is %d", size)
	}
}
