package memlimit

import "testing"

func TestIdleInstancesGoBeforeDataIsRefused(t *testing.T) {
	const data = 100 * mib
	r := &fakeRuntime{live: 200 * mib}
	w := New(Config{Root: container(512), Runtime: r, Logger: discard})
	freed := false
	w.OnShortage(func() { freed, r.live = true, 360*mib })
	w.Budget(data)
	r.Collect()
	w.Measure()
	if freed || w.InstanceBytes() != 64*mib {
		t.Fatalf("with enough memory: freed %v, %d bytes for instances", freed, w.InstanceBytes())
	}
	r.live = 420 * mib
	r.Collect()
	for second := range 3 * samples {
		w.Measure()
		if capacity := w.Budget(data).Capacity; capacity <= data {
			t.Fatalf("after %d s the capacity is %d", second, capacity)
		}
	}
}
