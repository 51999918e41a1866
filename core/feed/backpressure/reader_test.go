package backpressure

import (
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// A reader returns from a stall far above the threshold. The writers get half of what it reads, and all of it once it is
// back at the threshold.
func TestWritersShareWhatAReturningReaderReads(t *testing.T) {
	log := feed.New(feed.Limits{})
	for zxid := range int64(1000) {
		log.Append(sdk.Transaction{Zxid: zxid + 1})
	}
	size := log.BytesAfter(999)
	r, now := New(Config{FeedBytes: 1}).Add(sdk.Following{}), time.Now()
	room := func(position int64, later time.Duration) any {
		r.Advance(position)
		now = now.Add(later)
		if p, _ := r.assess(log.Last(), log.BytesAfter, 200*size, now); p != nil {
			return p.Bytes / size
		}
		return "no permit"
	}
	for i, step := range []struct {
		position int64
		later    time.Duration
		want     any
	}{
		{0, 0, int64(0)}, {0, stallTimeout, "no permit"}, {100, interval, int64(0)}, {300, interval, int64(100)},
		{850, interval, int64(375)}, {900, interval, "no permit"},
	} {
		if got := room(step.position, step.later); got != step.want {
			t.Errorf("step %d: room for %v transactions, want %v", i, got, step.want)
		}
	}
}
