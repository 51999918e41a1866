package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// outcome is what a task gave: for each kind of server and metric one number a round.
type outcome struct {
	task    task
	numbers map[string]map[string][]float64

	failures map[string]int // rounds in which a kind of server failed, which give no numbers
}

func newOutcome(t task) *outcome {
	return &outcome{task: t, numbers: make(map[string]map[string][]float64), failures: make(map[string]int)}
}

func (o *outcome) add(kind string, numbers map[string]float64) {
	if o.numbers[kind] == nil {
		o.numbers[kind] = make(map[string][]float64)
	}
	for metric, v := range numbers {
		o.numbers[kind][metric] = append(o.numbers[kind][metric], v)
	}
}

// bench is a run under way.
type bench struct {
	dir   string
	kinds []kind
	sizes sizes
	rows  string // that the name of each task must contain
	chart string // the file for the chart; "" for no chart
	start time.Time
}

// phase does tasks on fresh servers of all kinds. They all run at the same time, but only one is given work: the order of
// rounds is grove, zookeeper, etcd, grove, zookeeper, etcd and so on, so that what happens on the machine meanwhile
// happens to all.
func (b *bench) phase(ctx context.Context, size int, tasks []task) (outcomes []*outcome, err error) {
	dir, err := os.MkdirTemp(b.dir, "phase-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	tasks = slices.DeleteFunc(slices.Clone(tasks), func(t task) bool { return t.table.main != "" && !strings.Contains(t.name, b.rows) })
	var clusters []*cluster
	for _, k := range b.kinds {
		if !needed(k, tasks) {
			continue
		}
		c, err := startCluster(ctx, k, dir, size)
		defer c.close()
		if err != nil {
			return nil, err
		}
		clusters = append(clusters, c)
	}
	for _, t := range tasks {
		o, err := b.do(ctx, t, clusters)
		if outcomes = append(outcomes, o); err != nil {
			return outcomes, err
		}
	}
	return outcomes, nil
}

// needed reports whether a task other than the warm-up runs on a kind of server.
func needed(k kind, tasks []task) bool {
	return slices.ContainsFunc(tasks, func(t task) bool { return t.table.main != "" && t.runsOn(k) })
}

// do does a task round by round. A round that fails counts as such, and the next is tried.
func (b *bench) do(ctx context.Context, t task, clusters []*cluster) (*outcome, error) {
	o := newOutcome(t)
	rounds := b.sizes.rounds
	if t.once {
		rounds = 1
	}
	for round := range rounds {
		for _, c := range clusters {
			if !t.runsOn(c.kind) {
				continue
			}
			numbers, err := t.measure(ctx, c)
			if ctx.Err() != nil {
				return o, ctx.Err()
			}
			ended := time.Now()
			if err := c.settled(ctx); err != nil { // the rounds of the other systems would be disturbed
				return o, err
			}
			step := fmt.Sprintf("%4.0f s  %s, round %d: %s", time.Since(b.start).Seconds(), t.title(), round+1, c.name)
			if err != nil {
				fmt.Fprintf(os.Stderr, "%s: %v\n", step, err)
				o.failures[c.name]++
				continue
			}
			if c.settle != nil {
				numbers[backlog] = millis(time.Since(ended))
			}
			metric := cmp.Or(t.table.main, rate)
			fmt.Fprintf(os.Stderr, "%s: %s %s\n", step, digits(numbers[metric]), metric)
			o.add(c.name, numbers)
		}
	}
	return o, nil
}

// filled does the tasks of full servers one kind after the other, for all of them together would want much memory.
func (b *bench) filled(ctx context.Context, tasks []task) (outcomes []*outcome, err error) {
	for _, k := range b.kinds {
		one := &bench{dir: b.dir, kinds: []kind{k}, sizes: b.sizes, rows: b.rows, start: b.start}
		of, err := one.phase(ctx, 1, tasks)
		if err != nil {
			return outcomes, err
		}
		if outcomes == nil {
			outcomes = of
			continue
		}
		for i := range of {
			outcomes[i].numbers[k.name], outcomes[i].failures[k.name] = of[i].numbers[k.name], of[i].failures[k.name]
		}
	}
	return outcomes, nil
}
