package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// floodDepth is how many writes the client that pipelines keeps unanswered.
const floodDepth = 1000

// The metrics of the table "Fairness".
const (
	idleP99   = "p99 on an idle server, ms"
	floodP99  = "p99 beside the pipeline, ms"
	ofIdle    = "p99, times that on an idle server"
	floodRate = "pipelined writes per second"
)

// fairness returns the task that measures how much a client that pipelines writes delays the single writes of another.
// Both clients use the leader.
func fairness(s sizes, name string) task {
	return task{table: fairShare, name: name, part: "fairness", measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
		servers, err := c.addresses(ctx)
		if err != nil {
			return nil, err
		}
		w, err := c.speaks.writer(ctx, servers[0])
		if err != nil {
			return nil, err
		}
		defer w.close()
		idle, err := w.idleP99(s.duration)
		if err != nil {
			return nil, err
		}
		beside, flood, err := w.p99During(func() (measured, error) { return c.speaks.put(ctx, servers[:1], s.load("set", 1, floodDepth)) })
		return map[string]float64{idleP99: idle, floodP99: beside, ofIdle: beside / idle, floodRate: flood.rate}, err
	}}
}

// writer is a client with a connection of its own, which waits for the answer to each write.
type writer struct {
	write func() error
	close func()
}

// timing says when a write began, and how long it took.
type timing struct {
	began time.Time
	took  time.Duration
}

// idleP99 writes for a time without another load, and returns the p99 in milliseconds.
func (w writer) idleP99(d time.Duration) (float64, error) {
	p99, _, err := w.p99During(func() (measured, error) {
		start := time.Now()
		time.Sleep(d)
		return measured{start: start, took: d}, nil
	})
	return p99, err
}

// p99During writes until load returns. It returns the p99 of its own writes in milliseconds, and what load has measured.
func (w writer) p99During(load func() (measured, error)) (p99 float64, m measured, err error) {
	var over atomic.Bool
	var writes []timing
	ended := make(chan error)
	go func() {
		var err error
		for err == nil && !over.Load() {
			began := time.Now()
			err = w.write()
			writes = append(writes, timing{began, time.Since(began)})
		}
		ended <- err
	}()
	m, err = load()
	over.Store(true)
	if err := errors.Join(err, <-ended); err != nil {
		return 0, m, err
	}
	p99, err = p99Within(writes, m)
	return p99, m, err
}

// p99Within returns the p99, in milliseconds, of the writes that overlap a load. So it leaves out the time in which the load
// creates and deletes its nodes.
func p99Within(writes []timing, load measured) (float64, error) {
	var times []time.Duration
	for _, w := range writes {
		if w.began.Add(w.took).After(load.start) && w.began.Before(load.start.Add(load.took)) {
			times = append(times, w.took)
		}
	}
	if len(times) == 0 {
		return 0, errors.New("no single write was made during the load")
	}
	slices.Sort(times)
	return millis(times[len(times)*99/100]), nil
}

// fairnessTable returns the table "Fairness", or "" if that was not measured.
func fairnessTable(outcomes []*outcome) string {
	var rows string
	for _, o := range outcomes {
		if o.task.table != fairShare {
			continue
		}
		for _, metric := range []string{idleP99, floodP99, ofIdle, floodRate} {
			rows += fmt.Sprintf("| %s, %s |", o.task.name, metric)
			for _, kind := range []string{"grove", "zookeeper", "etcd"} {
				if s := spreadOf(o.numbers[kind][metric]); metric == ofIdle {
					rows += fmt.Sprintf(" %v |", s)
				} else {
					rows += fmt.Sprintf(" %s |", digits(s.median))
				}
			}
			rows += "\n"
		}
	}
	if rows == "" {
		return ""
	}
	return fmt.Sprintf("\n### %s\n\n| writes, 1 × 1 beside 1 × %s | Grove | ZooKeeper | etcd |\n|---|---|---|---|\n%s",
		fairShare.heading, thousands(floodDepth), rows)
}
