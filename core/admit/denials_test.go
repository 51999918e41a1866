package admit

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

func TestFloodsOfDenialsLeaveThoseOfAQuietTeam(t *testing.T) {
	for _, flood := range []struct{ owners, traceBytes, kept int }{{1, 0, 256}, {50, 0, 1021}, {1, 64 << 10, 31}} {
		var log denialLog
		for range 3 {
			log.add(denialOwner{space: "quiet"}, Record{Subject: "quiet"})
		}
		trace := strings.Repeat("x", flood.traceBytes)
		for i := range 3000 {
			log.add(denialOwner{user: fmt.Sprint(i % flood.owners)}, Record{Trace: trace, Version: int64(i)})
		}
		got := log.records()
		if len(got) != 3+flood.kept || got[2].Subject != "quiet" || got[len(got)-1].Version != 2999 {
			t.Errorf("%+v: %d records, of which the third is about %q", flood, len(got), got[2].Subject)
		}
	}
}

func TestOnlyRecentDenialsAreAUse(t *testing.T) {
	var log denialLog
	now := time.Now()
	for _, age := range []time.Duration{time.Hour, time.Second, 0} {
		log.add(denialOwner{space: "shop"}, Record{Denial: sdk.Denial{Time: now.Add(-age).UnixMilli()}})
	}
	want := []usage.Use{{Resource: usage.Denials, Space: "shop", Amount: 2, Limit: 256}}
	if got, later := log.uses(now), log.uses(now.Add(time.Minute)); !slices.Equal(got, want) || later != nil {
		t.Errorf("now %v, and a minute later %v", got, later)
	}
}

func TestAQuarantineQuotesNoEarlierFailure(t *testing.T) {
	var b breaker
	for range maxFaults {
		b.failed(7, time.Second, errors.New("a private value"))
	}
	var err error
	for i := 0; i < 100 && err == nil; i++ {
		_, err = b.turn(7)
	}
	if err == nil || strings.Contains(err.Error(), "private") {
		t.Errorf("a write that does not wait gets %v", err)
	}
}
