package gcpacer

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A small heap may double; a large one that is hardly scanned gets little headroom, one that is all pointers half.
func TestHeadroom(t *testing.T) {
	for _, test := range []struct{ live, scan, percent uint64 }{
		{0, 0, 100}, {1 << 20, 1 << 20, 100}, {320 << 20, 0, 16}, {320 << 20, 320 << 20, 66}, {32 << 30, 0, 6}, {1 << 60, 0, 6},
	} {
		if got := headroom(test.live, test.scan, false); got != test.percent {
			t.Errorf("%d live, %d to scan: %d %%, want %d", test.live, test.scan, got, test.percent)
		}
	}
	if small, large := headroom(8<<20, 0, true), headroom(320<<20, 0, true); small != 400 || large != 16 {
		t.Errorf("in a burst a small heap gets %d %%, and a large one %d %%", small, large)
	}
}

// Memory is returned once after a burst or a snapshot, and only when the server is quiet.
func TestRelease(t *testing.T) {
	var s releaser
	for i, second := range []struct {
		mebibytes     uint64
		snapshot, due bool
	}{
		{0, false, false}, {20, false, false}, {0, false, false}, {200, false, false}, {10, false, false}, {1, false, true},
		{1, false, false}, {10, true, false}, {1, false, true}, {0, false, false},
	} {
		if second.snapshot {
			s.snapshotDone.Store(true)
		}
		if got := s.due(second.mebibytes<<20, 1<<30, false); got != second.due {
			t.Errorf("second %d: due is %t", i, got)
		}
	}
}

// A burst ends while a snapshot is being written. The server returns the memory when the snapshot has ended too.
func TestReleaseWaitsForASnapshot(t *testing.T) {
	var s releaser
	if s.due(200<<20, 1<<30, true) || s.due(0, 1<<30, true) {
		t.Error("memory is due beside the snapshot")
	}
	if !s.due(0, 1<<30, false) {
		t.Error("memory is not due after the snapshot")
	}
}

// An idle process returns the garbage of its start, and later its own. A light load or a large heap prevents that.
func TestReleaseOfAnIdleProcess(t *testing.T) {
	for _, test := range []struct {
		name            string
		perSecond, live uint64
		want            []int // the seconds with a release
	}{
		{"idle", 32 << 10, 8 << 20, []int{3, 99, 195}},
		{"light load", 1 << 20, 8 << 20, nil},
		{"large heap", 32 << 10, 1 << 30, nil},
	} {
		var r releaser
		var got []int
		for second, allocated := 0, uint64(10<<20); second < 200; second, allocated = second+1, test.perSecond {
			if r.due(allocated, test.live, false) {
				got = append(got, second)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: released in the seconds %v, want %v", test.name, got, test.want)
		}
	}
}

type countingLimiter struct{ measures, checks atomic.Int64 }

func (l *countingLimiter) Measure()   { l.measures.Add(1) }
func (l *countingLimiter) CheckHeap() { l.checks.Add(1) }

// The pacer checks the heap more often while the data is loading, and calls nothing after Stop. GOGC does not turn that off.
func TestPacerCallsTheLimiter(t *testing.T) {
	t.Setenv("GOGC", "100")
	synctest.Test(t, func(t *testing.T) {
		var limiter countingLimiter
		oneSecond := func() (measures, checks int64) {
			<-time.After(time.Second)
			synctest.Wait()
			return limiter.measures.Swap(0), limiter.checks.Swap(0)
		}
		pacer := Start(t.Context(), &limiter)
		if measures, checks := oneSecond(); measures != 1 || checks < 100 {
			t.Errorf("while loading: %d measurements and %d checks", measures, checks)
		}
		pacer.Loaded(func() bool { return false })
		if measures, checks := oneSecond(); measures != 1 || checks < 10 || checks > 11 {
			t.Errorf("after loading: %d measurements and %d checks", measures, checks)
		}
		pacer.Stop()
		if measures, checks := oneSecond(); measures+checks != 0 {
			t.Errorf("after Stop: %d measurements and %d checks", measures, checks)
		}
	})
}
