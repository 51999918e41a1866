package stats

import (
	"fmt"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

func TestTotals(t *testing.T) {
	var one, other, sum Totals
	one.addReply(3 * time.Millisecond)
	one.addReply(time.Millisecond)
	other.addReply(8 * time.Millisecond)
	for _, part := range []*Totals{{Received: 1}, &one, &other, {Sent: 2}} {
		sum.Add(part)
	}
	want := Totals{Received: 1, Sent: 2, Replies: 3, Latency: 12 * time.Millisecond, Min: time.Millisecond, Max: 8 * time.Millisecond}
	if sum != want || sum.MeanMillis() != 4 || sum.MaxMillis() != 8 {
		t.Errorf("got %+v, mean %v, longest %d", sum, sum.MeanMillis(), sum.MaxMillis())
	}
	sum.addReply(8*time.Millisecond + 1)
	if sum.MaxMillis() != 9 {
		t.Errorf("longest %d", sum.MaxMillis())
	}
}

func TestPathsAreCountedWhileAttachedAndUpToALimit(t *testing.T) {
	var tap PathTap
	var counter PathCounter
	tap.Count(&sdk.Op{Kind: sdk.OpGetData, Path: "/before"})
	detach := tap.Attach(&counter)
	for i := range maxPaths + 2 {
		tap.Count(&sdk.Op{Kind: sdk.OpGetData, Path: fmt.Sprint("/", i)})
	}
	detach()
	tap.Count(&sdk.Op{Kind: sdk.OpGetData, Path: "/after"})
	if counts, others := counter.Counts(); len(counts) != maxPaths || others != 2 {
		t.Errorf("%d paths and %d other requests", len(counts), others)
	}
}
