package server

import "testing"

// A small heap may double; a large one that is hardly scanned gets little headroom, one that is all pointers half.
func TestHeadroom(t *testing.T) {
	for _, test := range []struct{ live, scan, percent uint64 }{
		{0, 0, 100}, {1 << 20, 1 << 20, 100}, {320 << 20, 0, 16}, {320 << 20, 320 << 20, 66}, {32 << 30, 0, 6}, {1 << 60, 0, 6},
	} {
		if got := headroom(test.live, test.scan); got != test.percent {
			t.Errorf("%d live, %d to scan: %d %%, want %d", test.live, test.scan, got, test.percent)
		}
	}
}

// Memory is returned once after a burst or a snapshot, and only when the server is quiet.
func TestSpareMemory(t *testing.T) {
	var s spareMemory
	for i, second := range []struct {
		mebibytes     uint64
		snapshot, due bool
	}{
		{0, false, false}, {20, false, false}, {0, false, false}, {200, false, false}, {10, false, false}, {1, false, true},
		{1, false, false}, {10, true, false}, {1, false, true}, {0, false, false},
	} {
		if second.snapshot {
			s.snapshot.Store(true)
		}
		if got := s.due(second.mebibytes<<20, false); got != second.due {
			t.Errorf("second %d: due is %t", i, got)
		}
	}
}

// A burst ends while a snapshot is being written. The server returns the memory when the snapshot has ended too.
func TestSpareMemoryWaitsForASnapshot(t *testing.T) {
	var s spareMemory
	if s.due(200<<20, true) || s.due(0, true) {
		t.Error("memory is due beside the snapshot")
	}
	if !s.due(0, false) {
		t.Error("memory is not due after the snapshot")
	}
}
