package main

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"
)

func TestSpread(t *testing.T) {
	for want, numbers := range map[string][]float64{
		"–": nil, "7": {7}, "2 (1..3)": {3, 1, 2}, "2.5 (1..4)": {4, 1, 3, 2}, "1,234,567": {1234567}, "1,000": {999.7}, "0.0123": {0.01234},
	} {
		if got := spreadOf(numbers).String(); got != want {
			t.Errorf("%v is %q, want %q", numbers, got, want)
		}
	}
}

// A ratio is that of numbers of one round, and a goal is reached or missed by the median of the ratios.
func TestGoals(t *testing.T) {
	o := newOutcome(task{})
	for round := range 3 {
		o.add("grove", map[string]float64{rate: float64(100 * (round + 1)), p99: 2, bytes: 100})
		o.add("zookeeper", map[string]float64{rate: 10, p99: 4, bytes: 900})
	}
	if s := o.ratios("grove", "zookeeper", rate); s != (spread{10, 20, 30}) {
		t.Errorf("ratios %v", s)
	}
	if s := o.ratios("grove", "etcd", rate); !math.IsNaN(s.median) {
		t.Errorf("ratios to nothing: %v", s)
	}
	o.add("etcd", map[string]float64{p99: 1})
	for g, want := range map[goal]bool{
		{rate, 20, "zookeeper"}: true, {rate, 21, "zookeeper"}: false,
		{p99, 0.5, "zookeeper"}: true, {p99, 0.4, "zookeeper"}: false,
		{p99, 2, "etcd"}: true, {p99, 0.9, "etcd"}: false,
		{bytes, 100, ""}: true, {bytes, 99, ""}: false,
	} {
		if have, met := o.reached(g); met != want {
			t.Errorf("%s %v: %v, met %v", g.metric, g, have, met)
		}
	}
	o.task = task{table: writesOfOne, name: "64 × 1", goals: []goal{{rate, 21, "zookeeper"}, {wait, 1, ""}, {bytes, 100, ""}}}
	o.failures["zookeeper"] = 2
	var text strings.Builder
	if err := print(&text, []*outcome{o}); err != nil {
		t.Fatal(err)
	}
	const want = `
## Writes, one server

| load | measured | Grove | ZooKeeper | etcd | Grove : ZooKeeper | Grove : etcd |
|---|---|---|---|---|---|---|
| 64 × 1 | per second | 200 (100..300) | 10 | – | 20 (10..30) | – |
|  | p99, ms | 2 | 4 | 1 | 0.5 | 2 |
|  | memory, MB | 100 | 900 | – | 0.111 | – |

## Goals

| load | measured | goal | Grove | reached |
|---|---|---|---|---|
| Writes, one server: 64 × 1 | per second | at least 21 × ZooKeeper | 20 | **no** |
| Writes, one server: 64 × 1 | memory, MB | at most 100 | 100 | yes |

Writes, one server: 64 × 1: zookeeper failed in 2 rounds.
`
	if text.String() != want {
		t.Errorf("printed %s\nwant %s", text.String(), want)
	}
}

// The processor time before and after a load does not count.
func TestPerProcessorSecond(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	u := usage{{at(0), 0}, {at(10), 9 * time.Second}, {at(18), 11 * time.Second}, {at(30), 20 * time.Second}}
	if got := u.rates(measured{rate: 100, start: at(12), took: 4 * time.Second})[perProcessor]; got != 400 {
		t.Errorf("400 operations in one second of processor time give %v", got)
	}
	if got, ok := u.rates(measured{rate: 100, start: at(31), took: time.Second})[perProcessor]; ok {
		t.Errorf("a load without samples gives %v", got)
	}
}

func TestReported(t *testing.T) {
	m, err := reported([]byte(`{"per_second":1000.5,"started":"1970-01-01T00:00:07Z","seconds":2,"latency_us":{"p50":1500,"p99":2500},"errors":{}}`))
	if err != nil || m.rate != 1000.5 || millis(m.p50) != 1.5 || millis(m.p99) != 2.5 || m.start.Unix() != 7 || m.took != 2*time.Second {
		t.Errorf("%+v, %v", m, err)
	}
	if _, err := reported([]byte(`{"per_second":1,"errors":{"connection lost":3}}`)); err == nil {
		t.Error("operations that failed are taken for good ones")
	}
}

// A disk takes some time, and what is measured beside it knows how much.
func TestBesideDisk(t *testing.T) {
	beside := besideDisk(task{measure: func(context.Context, *cluster) (map[string]float64, error) {
		return map[string]float64{p50: 3}, nil
	}})
	numbers, err := beside.measure(t.Context(), &cluster{servers: []*server{{dir: t.TempDir()}}})
	if err != nil || numbers[disk] <= 0 || numbers[inSyncs] != 3/numbers[disk] {
		t.Errorf("%v, %v", numbers, err)
	}
}
