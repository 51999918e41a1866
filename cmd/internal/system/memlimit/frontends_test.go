package memlimit

import "testing"

// Two frontends have 80 MiB, more than the share of NATS. The server keeps less garbage, and has less to spare.
func TestGarbageMakesWayForTheFrontends(t *testing.T) {
	root := machine("proc/self/task/1/children", "7 ", "proc/self/task/2/children", "8 ",
		"proc/7/status", "RssAnon: 65536 kB", "proc/8/status", "RssAnon: 16384 kB")
	r := &fakeRuntime{measured: 60 * mib}
	w := New(Config{Limit: 256 * mib, NATS: true, Root: root, Runtime: r, Logger: discard})
	if r.limit/mib != 120 || w.Budget(0).Capacity != 64*mib {
		t.Errorf("the collector has %d MiB, and the budget is %+v", r.limit/mib, w.Budget(0))
	}
	r.measured = 120 * mib
	w.Measure()
	if r.limit/mib != 144 || w.Budget(0).Spare/mib != 8 {
		t.Errorf("with more live data, the collector has %d MiB, and the budget is %+v", r.limit/mib, w.Budget(0))
	}
}

func TestStreamsOfAccountsTakeSpareMemoryOnlyFromSmallMembers(t *testing.T) {
	for limit, want := range map[int64]int64{512 * mib: 51, 2048 * mib: 0} {
		w := New(Config{Limit: limit, NATS: true, Root: machine(), Runtime: &fakeRuntime{measured: 20 * mib}, Logger: discard})
		before := w.Budget(0)
		w.PlanStreams(3)
		for range samples {
			w.Measure()
		}
		if after := w.Budget(0); (before.Spare-after.Spare)/mib != want || after.Capacity != before.Capacity {
			t.Errorf("the budget was %+v, and is %+v", before, after)
		}
	}
}
