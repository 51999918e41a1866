package soak

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
)

// Writes and messages meet in any order. Only a write that has neither its message nor a gap counts as missed.
func TestLedger(t *testing.T) {
	l := newLedger()
	acknowledge := func(zxids ...int64) {
		for _, zxid := range zxids {
			l.acknowledged(zxid, write{"/a", zxid})
		}
	}
	receive := func(zxid, version int64) {
		l.see(nats.Header{"Grove-Zxid": {fmt.Sprint(zxid)}, "Grove-Path": {"/a"}, "Grove-Version": {fmt.Sprint(version)}})
	}
	gap := nats.Header{"Grove-Kind": {"gap"}, "Grove-Gap-From": {"4"}, "Grove-Gap-To": {"6"}}
	receive(2, 2)
	acknowledge(1, 2, 4, 5)
	receive(1, 1)
	receive(1, 1) // again
	receive(3, 3) // its acknowledgement was lost
	l.see(gap)
	l.see(gap)
	acknowledge(6)
	if got, want := l.summary(), (LoadSummary{Writes: 5, Missed: 1, InGaps: 2, Gaps: 1, Example: "zxid 0x4, version 4 of /a, has no message"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	receive(4, 4)
	if got := l.summary(); got.Missed != 0 {
		t.Errorf("all messages have arrived: %+v", got)
	}
	acknowledge(7)
	receive(7, 6)
	if got := l.summary(); got.Missed != 1 || !strings.Contains(got.Example, "its message has version 6") {
		t.Errorf("a message with another version: %+v", got)
	}
}

// A missed write fails a run. So do gaps and repeats, unless a fault has taken data.
func TestLoadIsJudged(t *testing.T) {
	for _, test := range []struct {
		summary Summary
		want    error
	}{
		{Summary{Load: &LoadSummary{Writes: 9}}, nil},
		{Summary{Load: &LoadSummary{Writes: 9, Missed: 1}}, ErrLost},
		{Summary{Load: &LoadSummary{Writes: 9, Gaps: 1}}, ErrGap},
		{Summary{Load: &LoadSummary{Writes: 9, Gaps: 1}, Faults: map[string]int{"pause": 1, "kill -9": 1}}, ErrGap},
		{Summary{Load: &LoadSummary{Writes: 9, Gaps: 1}, Faults: map[string]int{"restore of the cluster": 1}}, nil},
		{Summary{Gaps: 1, Faults: map[string]int{"stop": 1}}, ErrGap},
		{Summary{Plain: orderOf(1, 2, 5), Load: &LoadSummary{Ordered: orderOf(1, 2)}}, nil},
		{Summary{Plain: orderOf(1, 3, 2), Faults: map[string]int{"kill -9": 1}}, ErrWentBack},
		{Summary{Plain: orderOf(1, 3, 2), Faults: map[string]int{"loss of data": 1}}, nil},
		{Summary{Load: &LoadSummary{Ordered: orderOf(1, 2, 2)}}, ErrWentBack},
	} {
		if err := test.summary.Err(); !errors.Is(err, test.want) {
			t.Errorf("%v, want %v:\n%s", err, test.want, test.summary.String())
		}
	}
}

// orderOf returns the summary of a subscriber that has received changes with these zxids.
func orderOf(zxids ...int) *OrderSummary {
	var r rising
	for _, zxid := range zxids {
		r.see(nats.Header{"Grove-Kind": {"changed"}, "Grove-Zxid": {strconv.Itoa(zxid)}})
	}
	return r.summary()
}
