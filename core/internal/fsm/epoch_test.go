package fsm

import (
	"testing"
	"time"
)

// Epochs begin above everything before, whatever clocks say, and at different zxids for a cluster that goes back to the same
// data twice.
func TestEpochAfter(t *testing.T) {
	now := time.Now().UnixMilli()
	const year = int64(365 * 24 * time.Hour / time.Millisecond)
	for name, c := range map[string]struct{ zxid, now int64 }{
		"first":                        {0, now},
		"next":                         {epochAfter(0, now) + 500, now + 1000},
		"at once":                      {epochAfter(0, now) + 5, now},
		"clock of another leader":      {epochAfter(0, now+30_000), now},
		"clock was 20 years ahead":     {epochAfter(0, now+20*year) + 7, now},
		"clock begins with 1970":       {epochAfter(0, now), 5},
		"clock before 1970":            {9, -now},
		"clock at the end of its time": {9, 1<<63 - 1},
		"zxid of another server":       {1<<63 - 1<<40, now},
	} {
		if begin := epochAfter(c.zxid, c.now); begin <= c.zxid {
			t.Errorf("%s: an epoch after %#x begins after %#x", name, c.zxid, begin)
		}
	}
	ahead := epochAfter(0, now+20*year)
	if first, second := epochAfter(ahead, now), epochAfter(ahead, now+5000); second-first < 1000 {
		t.Errorf("two restores of one backup begin after %#x and %#x", first, second)
	}
	if epochAfter(0, now+100*year) > 1<<53 {
		t.Error("numbers in JSON cannot hold the zxids")
	}
}
