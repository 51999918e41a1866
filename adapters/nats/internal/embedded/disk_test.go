package embedded

import "testing"

func TestStreamLimitFitsTheDisk(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, test := range []struct {
		about            string
		most, free, used int64
		want             int64
	}{
		{"a large disk", gib, 100 * gib, 0, gib},
		{"a volume of 1 GiB", gib, gib, 0, 256 * mib},
		{"that volume, with a stream that is half full", gib, gib - 128*mib, 128 * mib, 256 * mib},
		{"a disk that is nearly full", gib, 520 * mib, 0, minStreamLimit},
		{"a full disk", gib, 0, 0, minStreamLimit},
		{"a disk that others have filled keeps the messages", gib, 600 * mib, 900 * mib, 900 * mib},
		{"a smaller limit is the operator's wish", 10 * mib, 100 * gib, 900 * mib, 10 * mib},
	} {
		s := Disk{MaxBytes: test.most, MinFree: 512 * mib}
		if got := s.streamLimit(test.free, test.used); got != test.want {
			t.Errorf("%s: %d MiB, want %d", test.about, got/mib, test.want/mib)
		}
	}
}

func TestShareOfAStreamDoesNotFlap(t *testing.T) {
	const mib = 1 << 20
	d, limit := Disk{MaxBytes: 64 * mib}, int64(0)
	for i, step := range []struct{ room, used, want int64 }{
		{65, 0, 64}, {63, 0, 32}, {65, 0, 32}, {127, 0, 32}, {128, 0, 64}, {0, 33, 64}, {0, 20, 32}, {0, 0, 16}, {64, 16, 32},
	} {
		limit = d.share(step.room*mib, step.used*mib, limit)
		if limit != step.want*mib {
			t.Fatalf("step %d: %d MiB, want %d", i, limit/mib, step.want)
		}
	}
}
