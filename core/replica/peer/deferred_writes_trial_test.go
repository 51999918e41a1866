package peer

import (
	"testing"
	"testing/synctest"
	"time"
)

// deferredShare commits entries that take one time with deferred writes and another without, and returns the percentage
// with. Every seventh entry stalls, whichever way it is written.
func deferredShare(tr *trial, count int, deferred, plain time.Duration) int {
	with := 0
	for i := range count {
		took := plain
		if tr.defers() {
			took, with = deferred, with+1
		}
		if i%7 == 0 {
			took *= time.Duration(i % 50)
		}
		tr.start(7, time.Now())
		tr.committed(6)
		wait(took)
		tr.committed(7)
	}
	return 100 * with / count
}

// The leader takes the faster way for all but a few entries, and follows when the machines change. Without a gain it does
// not defer.
func TestLeaderDefersWritesOnlyWhileThatIsFaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := new(trial)
		for _, c := range []struct {
			deferred    time.Duration
			least, most int
		}{{450, 90, 98}, {550, 2, 10}, {450, 90, 98}, {499, 2, 10}} {
			deferredShare(tr, 3000, c.deferred*time.Microsecond, 500*time.Microsecond)
			if got := deferredShare(tr, 3000, c.deferred*time.Microsecond, 500*time.Microsecond); got < c.least || got > c.most {
				t.Errorf("%d µs against 500: %d %% of the writes were deferred, want %d to %d", c.deferred, got, c.least, c.most)
			}
		}
	})
}
