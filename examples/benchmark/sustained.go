package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// sustainedPart has the headline figures. Its loads are long enough to include snapshots and garbage collections.
const sustainedPart = "sustained"

// sustainedClients is the number of sessions in that part. Each session waits for its write.
const sustainedClients = 256

// sustainedSystems are the rows of the table and the bars of the chart.
var sustainedSystems = []struct{ kind, name string }{
	{"grove", "Grove"}, {withConsumer, "Grove with a NATS consumer"}, {"zookeeper", "ZooKeeper"}, {"etcd", "etcd"},
}

// sustainedTasks returns the tasks for new clusters of a size. The first task stores nodes, so that a snapshot takes time.
func sustainedTasks(s sizes, servers int) []task {
	nodes := s.nodes / 10
	store := task{table: table{heading: "Preparation"}, name: thousands(nodes) + " nodes", once: true, extras: []string{withConsumer},
		measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
			return c.timed(nodes, func() error { return c.speaks.fill(ctx, c.servers[0].client, nodes) })
		}}
	l := load{what: "set", sessions: sustainedClients, depth: 1, duration: s.headline}
	name := fmt.Sprintf("%d clients write for %g s", l.sessions, l.duration.Seconds())
	writes := steady(sustainedWrites, "one member, "+name, l, "")
	if servers == 3 {
		writes = steady(sustainedWrites, "three members, "+name, l, "").also(withConsumer)
	}
	writes.servers, writes.measure = servers, countingSnapshots(writes.measure)
	return []task{store, warmUp(s), writes}
}

// countingSnapshots adds the number of snapshots that the servers write during a measurement. It lists the snapshots
// every second, because servers delete old snapshots.
func countingSnapshots(measure measurement) measurement {
	return func(ctx context.Context, c *cluster) (numbers map[string]float64, err error) {
		seen := make(map[string]bool)
		c.listSnapshots(seen)
		before := len(seen)
		done := make(chan struct{})
		go func() { // ends before this function returns
			defer close(done)
			numbers, err = measure(ctx, c)
		}()
		for {
			select {
			case <-time.After(time.Second):
				c.listSnapshots(seen)
			case <-done:
				if err != nil {
					return nil, err
				}
				c.listSnapshots(seen)
				numbers[snapshots] = float64(len(seen) - before)
				return numbers, nil
			}
		}
	}
}

// listSnapshots adds the paths of the servers' snapshots to seen.
func (c *cluster) listSnapshots(seen map[string]bool) {
	for _, s := range c.servers {
		paths, _ := filepath.Glob(filepath.Join(s.dir, c.snapshotFiles)) // fails only for a malformed pattern
		for _, path := range paths {
			seen[strings.TrimSuffix(path, ".tmp")] = true
		}
	}
}

// sustainedTables returns a table for each size of cluster, or "" if the part did not run.
func sustainedTables(outcomes []*outcome) (text string) {
	for _, o := range outcomes {
		if o.task.table != sustainedWrites || len(o.numbers) == 0 {
			continue
		}
		text += "\n| " + o.task.name + " | writes per second | p50, ms | p99, ms | p99.9, ms | snapshots in each round |\n|---|---|---|---|---|---|\n"
		for _, system := range sustainedSystems {
			if n := o.numbers[system.kind]; n != nil {
				text += fmt.Sprintf("| %s | %v | %s | %s | %v | %s |\n", system.name, spreadOf(n[rate]), digits(spreadOf(n[p50]).median),
					digits(spreadOf(n[p99]).median), spreadOf(n[p999]), strings.ReplaceAll(strings.Trim(fmt.Sprint(n[snapshots]), "[]"), " ", ", "))
			}
		}
	}
	if text == "" {
		return ""
	}
	return "\n### " + sustainedWrites.heading + "\n" + text
}
