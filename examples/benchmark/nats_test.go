package main

import (
	"slices"
	"strings"
	"testing"
)

func TestNATSTables(t *testing.T) {
	var outcomes []*outcome
	for _, selected := range slices.Concat(choose(ofThree(quick), "three", []string{"nats"}), choose([]task{fill(9)}, "full", []string{"nats"})) {
		o := newOutcome(selected)
		for i, k := range []kind{{name: "zookeeper"}, grovesWithSubscriber(""), groves(""), grovesWithoutNATS(""), grovesWithConsumer("")} {
			if n := float64(i + 1); selected.runsOn(k) {
				o.add(k.name, map[string]float64{rate: 1000 * n, perChange: 10 * n, bytes: 100 * n, diskBytes: 200 * n})
			}
		}
		outcomes = append(outcomes, o)
	}
	const want = `
### NATS

| writes, Grove/ZooKeeper | NATS off | no NATS client | with a subscriber | with a durable consumer | ZooKeeper, per second |
|---|---|---|---|---|---|
| three servers, 1 × 1 | 4.0 | 3.0 | 2.0 | 5.0 | 1,000 |
| three servers, 8 × 1 | 4.0 | 3.0 | 2.0 | 5.0 | 1,000 |
| three servers, 256 × 1 | 4.0 | 3.0 | 2.0 | 5.0 | 1,000 |

| 9 creates on one server | NATS off | no NATS client | with a subscriber | with a durable consumer | ZooKeeper |
|---|---|---|---|---|---|
| processor time per change, µs | 40 | 30 | 20 | 50 | 10 |
| memory, MB | 400 | 300 | 200 | 500 | 100 |
| disk, MB | 800 | 600 | 400 | 1,000 | 200 |
`
	if got := natsTables(outcomes); got != want {
		t.Errorf("printed %s\nwant %s", got, want)
	}
	for _, o := range outcomes {
		delete(o.numbers, "zookeeper")
	}
	if got := natsTables(outcomes); !strings.Contains(got, "| three servers, 8 × 1 | 1.3 | 1.0 | 0.67 | 1.7 | 3,000 |") {
		t.Errorf("without ZooKeeper: %s", got)
	}
}

// A NATS client would wake the servers of the column "no NATS client" for good.
func TestEventsLeaveTheDefaultServersAtRest(t *testing.T) {
	for _, task := range eventTasks(quick, 1) {
		if task.runsOn(groves("")) || !task.runsOn(grovesWithSubscriber("")) {
			t.Errorf("%s runs on the wrong servers", task.name)
		}
	}
}
