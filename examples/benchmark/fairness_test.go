package main

import (
	"testing"
	"time"
)

// Writes before and after the load do not count. One that waits through the whole load does.
func TestOnlyWritesThatOverlapTheLoadCount(t *testing.T) {
	at := func(ms int64) time.Time { return time.UnixMilli(ms) }
	load := measured{start: at(1000), took: time.Second}
	before, after := timing{at(0), 900 * time.Millisecond}, timing{at(2001), 800 * time.Millisecond}
	for want, during := range map[float64]timing{7: {at(1500), 7 * time.Millisecond}, 1050: {at(950), 1050 * time.Millisecond}} {
		if got, err := p99Within([]timing{before, during, after}, load); got != want || err != nil {
			t.Errorf("p99 = %v, %v; want %v", got, err, want)
		}
	}
	if got, err := p99Within([]timing{before, after}, load); err == nil {
		t.Errorf("p99 = %v without a write during the load", got)
	}
}

func TestFairnessTable(t *testing.T) {
	o := newOutcome(fairness(quick, "one server"))
	for _, beside := range []float64{4, 5, 8} {
		o.add("grove", map[string]float64{idleP99: 2, floodP99: beside, ofIdle: beside / 2, floodRate: 51234})
	}
	const want = `
### Fairness

| writes, 1 × 1 beside 1 × 1,000 | Grove | ZooKeeper | etcd |
|---|---|---|---|
| one server, p99 on an idle server, ms | 2.0 | – | – |
| one server, p99 beside the pipeline, ms | 5.0 | – | – |
| one server, p99, times that on an idle server | 2.5 (2.0–4.0) | – | – |
| one server, pipelined writes per second | 51,000 | – | – |
`
	if got := fairnessTable([]*outcome{newOutcome(warmUp(quick)), o}); got != want {
		t.Errorf("printed %s\nwant %s", got, want)
	}
}
