package gcpacer

import "testing"

func TestOnlyASmallBusyHeapGetsRoom(t *testing.T) {
	for live, want := range map[uint64]uint64{0: 100, 8 << 20: 100, 32 << 20: 400, 64 << 20: 200, 128 << 20: 100, 1 << 30: 100} {
		if got := roomyPercent(live); got != want {
			t.Errorf("%d live bytes may grow by %d%%, want %d%%", live, got, want)
		}
	}
}

func TestDataOfACommandGetsLittleRoom(t *testing.T) {
	const live = 256 << 20
	if data, pointers := dataPercent(live, 1<<20), dataPercent(live, live); data > 25 || pointers < 100 {
		t.Errorf("a heap of data may grow by %d%%, and a heap of pointers by %d%%", data, pointers)
	}
}
