package main

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"
)

func TestFiguresHaveTwoSignificantDigits(t *testing.T) {
	for want, numbers := range map[string][]float64{
		"–": nil, "7.0": {7}, "2.0 (1.0–3.0)": {3, 1, 2}, "2.5 (1.0–4.0)": {4, 1, 3, 2}, "1,200,000": {1234567}, "1,000": {999.7},
		"0.012": {0.01234}, "10": {9.97}, "1.0": {0.997}, "530": {530, 532, 534}, "0.0": {0},
	} {
		if got := spreadOf(numbers).String(); got != want {
			t.Errorf("%v is %q, want %q", numbers, got, want)
		}
	}
}

// A ratio compares the numbers of one round. The tables have two metrics and no floor, and they do not hide failed rounds.
func TestTables(t *testing.T) {
	writes := newOutcome(task{table: threeServers, name: "writes, 64 × 1"})
	for _, speed := range []float64{1, 3, 2} {
		writes.add("grove", map[string]float64{rate: 1234 * speed * speed, p99: 2, perProcessor: 77})
		writes.add(withoutNATS, map[string]float64{rate: 4000 * speed, p99: 1})
		writes.add("zookeeper", map[string]float64{rate: 1000 * speed, p99: 4})
		writes.add(floorName, map[string]float64{rate: 88})
	}
	if s := writes.ratios("grove", "etcd", rate); !math.IsNaN(s.median) {
		t.Errorf("ratios to a system that was not measured: %v", s)
	}
	writes.failures["etcd"] = 3
	failover := newOutcome(task{table: waits, name: "failover"})
	failover.add("grove", map[string]float64{p50: 532})
	failover.add("etcd", map[string]float64{p50: 1286})
	outcomes := []*outcome{failover, newOutcome(warmUp(quick)), writes}

	var tables, details strings.Builder
	if err := printTables(&tables, outcomes); err != nil {
		t.Fatal(err)
	}
	const want = `
### Three servers

| per second (p99, ms) | Grove | ZooKeeper | etcd | Grove/ZooKeeper | Grove/etcd |
|---|---|---|---|---|---|
| writes, 64 × 1 | 4,900 (2.0) | 2,000 (4.0) | – | 2.5 (1.2–3.7) | – |
| the same, NATS off | 8,000 (1.0) | | | 4.0 | – |

### Waiting times

| median, ms (p99) | Grove | ZooKeeper | etcd | Grove/ZooKeeper | Grove/etcd |
|---|---|---|---|---|---|
| failover | 530 | – | 1,300 | – | 0.41 |

Three servers: writes, 64 × 1: etcd failed in 3 rounds.
`
	if tables.String() != want {
		t.Errorf("printed %s\nwant %s", tables.String(), want)
	}
	printDetails(&details, outcomes)
	for _, line := range []string{"grove per processor second 77", "floor per second 88", "zookeeper per second 2,000 (1,000–3,000)"} {
		if !strings.Contains(strings.Join(strings.Fields(details.String()), " "), line) {
			t.Errorf("the details lack %q:%s", line, details.String())
		}
	}
}

// The next load starts only when NATS is ready and has every change.
func TestCaughtUp(t *testing.T) {
	type all = []publisherStatus
	idle, standby := publisherStatus{Publishes: true}, publisherStatus{}
	afterGap := func(messages int64) all { return all{{Publishes: true, Gaps: 1, Messages: messages}} }
	for name, c := range map[string]struct {
		now, earlier all
		members      int
		want         bool
	}{
		"one idle server":                      {all{idle}, nil, 1, true},
		"three idle servers":                   {all{standby, idle, standby}, nil, 3, true},
		"the NATS cluster has not formed":      {all{idle}, nil, 3, false},
		"a member still moves its stream":      {all{idle, standby, {Why: "the publisher is not running"}}, nil, 3, false},
		"no publisher is elected":              {all{standby, standby, standby}, nil, 3, false},
		"all rest":                             {all{{Resting: true}, {Resting: true}, {Resting: true}}, nil, 3, true},
		"one still rests":                      {all{{Resting: true}, standby, standby}, nil, 3, false},
		"changes wait without the stream":      {all{{Resting: true, Publishes: true, Lag: 1}}, nil, 1, false},
		"changes wait":                         {all{{Publishes: true, Lag: 1}}, nil, 1, false},
		"first answer after a gap":             {afterGap(5), nil, 1, false},
		"a snapshot is being published":        {afterGap(9), afterGap(5), 1, false},
		"the snapshot after a gap is complete": {afterGap(9), afterGap(9), 1, true},
	} {
		if got := caughtUp(c.now, c.earlier, c.members); got != c.want {
			t.Errorf("%s: caught up = %v", name, got)
		}
	}
}

func TestGroveVersion(t *testing.T) {
	for text, want := range map[string]string{
		"grove v0.2.0 go1.26.8 linux/amd64":                             "Grove 0.2.0 built with Go 1.26.8",
		"grove (devel) go1.26.8 linux/amd64":                            "Grove built with Go 1.26.8",
		"grove v0.0.0-20260101000000-0123456789ab go1.26.8 linux/amd64": "Grove built with Go 1.26.8",
	} {
		if got := groveVersion(text); got != want {
			t.Errorf("%q gives %q", text, got)
		}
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

// The table of events has a column for each size of cluster, and counts gaps exactly.
func TestEventsTable(t *testing.T) {
	one, three := newOutcome(eventTasks(quick, 1)[0]), newOutcome(eventTasks(quick, 3)[0])
	one.add(withSubscriber, map[string]float64{rate: 61_234, gaps: 0})
	three.add(withSubscriber, map[string]float64{rate: 30_000, gaps: 2})
	lone := newOutcome(eventTasks(quick, 1)[3])
	lone.add(withSubscriber, map[string]float64{perChange: 48.2})
	const want = "| messages per second (gaps), 48 × 16 | 61,000 (0) | 30,000 (2) |\n| processor time per change, µs, 1 × 1 | 48 | – |\n"
	if got := eventsTable([]*outcome{one, lone, three}); !strings.HasSuffix(got, "---|\n"+want) {
		t.Errorf("printed %s\nwant %s", got, want)
	}
}

func TestPartsChooseTasks(t *testing.T) {
	for parts, want := range map[string]int{
		"one": 0, "locks": 2, "events": 4, "writes,events": 10, "etcd": 6, "fairness": 1, "death": 1, "three": 20, defaultParts: 22,
	} {
		if got := choose(ofThree(quick), "three", strings.Split(parts, ",")); len(got) != 1+want {
			t.Errorf("--parts %s runs %d tasks on three servers after the warm-up, want %d", parts, len(got)-1, want)
		}
	}
}

// A message that is faster than the acknowledgement counts as 0, and one that is missing fails the round.
func TestDelays(t *testing.T) {
	now := time.Now()
	acknowledged, arrived := []time.Time{now, now, now}, []time.Time{now.Add(9 * time.Millisecond), now.Add(-time.Second), now.Add(-time.Second)}
	if got, err := delays(acknowledged, arrived); err != nil || got[p50] != 0 || got[p99] != 9 {
		t.Errorf("%v, %v", got, err)
	}
	arrived[1] = time.Time{}
	if got, err := delays(acknowledged, arrived); err == nil {
		t.Errorf("a missing message gives %v", got)
	}
}

func TestSearchTable(t *testing.T) {
	o := newOutcome(searching(whole, "du", "/"))
	for _, seconds := range []float64{2, 3, 5} {
		o.add("grove", map[string]float64{searchSeconds: seconds, bytes: 70, idleP99: 1, searchP99: 1.5})
	}
	const want = "|---|\n| grove du, 1,000,000 nodes | 3.0 (2.0–5.0) | 70 | 1.0 | 1.5 |\n"
	if got := searchTable([]*outcome{o, newOutcome(warmUp(quick))}); !strings.HasSuffix(got, want) {
		t.Errorf("printed %s\nwant the end %s", got, want)
	}
}
