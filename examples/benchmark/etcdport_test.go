package main

import (
	"strings"
	"testing"
)

func TestEtcdTables(t *testing.T) {
	keys := keyTasks(1000)
	reads, filled, restarted := newOutcome(etcdTasks(quick, "one server")[0]), newOutcome(keys[0]), newOutcome(keys[len(keys)-1])
	reads.add(withEtcd, map[string]float64{rate: 30_000, p99: 5, perProcessor: 40_000})
	reads.add("etcd", map[string]float64{rate: 20_000, p99: 8, perProcessor: 20_000})
	filled.add(withEtcd, map[string]float64{bytes: 300})
	filled.add("etcd", map[string]float64{bytes: 100})
	restarted.add(withEtcd, map[string]float64{p50: 2000})
	tasks := etcdTasks(quick, "one server")
	after := newOutcome(tasks[len(tasks)-1])
	after.add(withEtcd, map[string]float64{bytes: 60})
	after.add("etcd", map[string]float64{bytes: 50})
	var got strings.Builder
	if err := printTables(&got, []*outcome{filled, reads, after, restarted}); err != nil {
		t.Fatal(err)
	}
	const want = `
### etcd's clients

| per second (p99, ms) | Grove | etcd | Grove/etcd | processor, µs: Grove | etcd |
|---|---|---|---|---|---|
| one server, serializable reads, 64 × 1 | 30,000 (5.0) | 20,000 (8.0) | 1.5 | 25 | 50 |
| one server, memory of one afterwards, MB | 60 | 50 | 1.2 | – | – |

### Keys of etcd's clients

| memory, MB | Grove | etcd | Grove/etcd |
|---|---|---|---|
| 250 keys | 300 | 100 | 3.0 |
| restart, ms | 2,000 | – | – |
`
	if got.String() != want {
		t.Errorf("printed %s\nwant %s", got.String(), want)
	}
}

func TestEtcdPartsStartOnlyTheirServers(t *testing.T) {
	for _, tasks := range [][]task{
		choose(ofThree(quick), "three", []string{"etcd"}), choose(heavyEtcdTasks(quick), "three", []string{"etcd"}),
		choose(keyTasks(1000), "keys", []string{"keys"}),
	} {
		if !needed(etcds(""), tasks) || !needed(grovesWithEtcd(""), tasks) || needed(groves(""), tasks) || needed(zookeepers("", "", ""), tasks) {
			t.Errorf("%s: the wrong servers start", tasks[1].title())
		}
	}
}

func TestIdleTable(t *testing.T) {
	tasks := choose(idleTasks(whole), idlePart, []string{idlePart})
	cpu, filled := newOutcome(tasks[0]), newOutcome(tasks[2])
	cpu.add(withEtcd, map[string]float64{idleTime: 1500})
	cpu.add("etcd", map[string]float64{idleTime: 1000})
	filled.add(withEtcd, map[string]float64{bytes: 150})
	filled.add("etcd", map[string]float64{bytes: 75})
	var got strings.Builder
	if err := printTables(&got, []*outcome{cpu, filled}); err != nil {
		t.Fatal(err)
	}
	const want = `
### Idle members

| three members together | Grove | etcd | Grove/etcd |
|---|---|---|---|
| CPU time in a minute, ms | 1,500 | 1,000 | 1.5 |
| memory with 10,000 keys, MB | 150 | 75 | 2.0 |
`
	if got.String() != want {
		t.Errorf("printed %s\nwant %s", got.String(), want)
	}
}
