package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// The latency of events is measured at a fixed rate of writes. Several sessions share it, because one that waits for each
// answer cannot reach it.
const (
	pacedRate     = 1000 // writes a second
	pacedSessions = 10
)

// eventTasks returns the tasks that measure what NATS subscribers get. Only Grove has them.
func eventTasks(s sizes, size int) []task {
	sustained := s.load("set", 48, 16)
	sustained.duration = s.sustained
	tasks := []task{
		{table: eventRate, name: "messages per second (gaps), 48 × 16", once: true, measure: delivered(sustained)},
		{table: eventLatency, name: "from write to subscriber, ms (p99)", measure: delayed(s.duration)},
		{table: eventCost, name: "processor time per change, µs, 48 × 16", measure: cost(s.load("set", 48, 16))},
		{table: eventCost, name: "processor time per change, µs, 1 × 1", measure: cost(s.load("set", 1, 1))},
	}
	for i := range tasks {
		tasks[i].part, tasks[i].only, tasks[i].servers = "events", withSubscriber, size
	}
	return tasks
}

// delivered measures how many changes per second reach a subscriber, from the start of a load until the last one arrives.
func delivered(l load) measurement {
	return func(ctx context.Context, c *cluster) (map[string]float64, error) {
		var times []time.Time
		sub, err := subscribe(c.servers[0].nats, func([]byte) { times = append(times, time.Now()) })
		if err != nil {
			return nil, err
		}
		defer sub.conn.Close()
		m, err := c.load(ctx, l)
		if err != nil {
			return nil, err
		}
		if err := sub.finish(ctx, c); err != nil {
			return nil, err
		}
		if writes := int(m.rate * m.took.Seconds()); len(times) == 0 || sub.gaps == 0 && len(times) < writes-writes/1000 { // the rate is rounded
			return nil, fmt.Errorf("the subscriber has received %d changes of %d writes, and %d gaps", len(times), writes, sub.gaps)
		}
		took := times[len(times)-1].Sub(m.start)
		return map[string]float64{rate: float64(len(times)) / took.Seconds(), gaps: float64(sub.gaps), writeRate: m.rate}, nil
	}
}

// delayed measures the time from the acknowledgement of a write until a subscriber has its message.
func delayed(duration time.Duration) measurement {
	return func(ctx context.Context, c *cluster) (map[string]float64, error) {
		writes := int(duration.Seconds() * pacedRate)
		arrived := make([]time.Time, writes)
		sub, err := subscribe(c.servers[0].nats, func(data []byte) {
			var i int
			if _, err := fmt.Sscanf(string(data), "write %d", &i); err == nil && i >= 0 && i < writes {
				arrived[i] = time.Now()
			}
		})
		if err != nil {
			return nil, err
		}
		defer sub.conn.Close()
		start := time.Now()
		acknowledged, err := c.pace(ctx, writes)
		took := time.Since(start)
		if err != nil {
			return nil, err
		}
		if err := sub.finish(ctx, c); err != nil {
			return nil, err
		}
		numbers, err := delays(acknowledged, arrived)
		if err == nil {
			numbers[writeRate] = float64(writes) / took.Seconds()
		}
		return numbers, err
	}
}

// delays returns the median and p99 of the times from each acknowledgement to its message. A message that arrives before the
// acknowledgement counts as 0.
func delays(acknowledged, arrived []time.Time) (map[string]float64, error) {
	if len(arrived) == 0 || slices.ContainsFunc(arrived, time.Time.IsZero) {
		return nil, errors.New("the subscriber has not received every write")
	}
	waits := make([]time.Duration, len(arrived))
	for i := range waits {
		waits[i] = max(0, arrived[i].Sub(acknowledged[i]))
	}
	slices.Sort(waits)
	return map[string]float64{p50: millis(waits[len(waits)/2]), p99: millis(waits[len(waits)*99/100])}, nil
}

// pace makes writes at pacedRate, and returns when each was acknowledged. The data of a write starts with its number.
func (c *cluster) pace(ctx context.Context, writes int) (acknowledged []time.Time, err error) {
	lines := make([]*line, pacedSessions)
	for i := range lines {
		if lines[i], err = dial(ctx, c.servers[i%len(c.servers)].client); err != nil {
			return nil, err
		}
		defer lines[i].close(ctx)
	}
	start := time.Now()
	path := fmt.Sprint("/paced-", start.UnixNano())
	if err := lines[0].do(ctx, create(path)); err != nil {
		return nil, err
	}
	acknowledged = make([]time.Time, writes)
	return acknowledged, together(len(lines), func(session int) error {
		for i := session; i < writes && ctx.Err() == nil; i += len(lines) {
			time.Sleep(time.Until(start.Add(time.Duration(i) * time.Second / pacedRate)))
			data := fmt.Sprint("write ", i, strings.Repeat(" ", len(value)))[:len(value)]
			if err := lines[session].do(ctx, &sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte(data), Version: sdk.AnyVersion}); err != nil {
				return err
			}
			acknowledged[i] = time.Now()
		}
		return ctx.Err()
	})
}

// cost measures the processor time that the publishers' processes, with their embedded NATS servers, spend on one change.
func cost(l load) measurement {
	return func(ctx context.Context, c *cluster) (map[string]float64, error) {
		var pids []string
		for _, s := range c.servers {
			pids = append(pids, s.processes()[1:]...)
		}
		publishedBefore, err := c.published(ctx)
		before, failed := spent(pids)
		if err := errors.Join(err, failed); err != nil {
			return nil, err
		}
		if _, err := c.load(ctx, l); err != nil {
			return nil, err
		}
		if err := c.settled(ctx); err != nil {
			return nil, err
		}
		after, failed := spent(pids)
		published, err := c.published(ctx)
		if err := errors.Join(err, failed); err != nil {
			return nil, err
		}
		if published <= publishedBefore {
			return nil, errors.New("nothing was published")
		}
		return map[string]float64{perChange: float64((after - before).Microseconds()) / float64(published-publishedBefore)}, nil
	}
}

// load puts a load on all servers.
func (c *cluster) load(ctx context.Context, l load) (measured, error) {
	servers, err := c.addresses(ctx)
	if err != nil {
		return measured{}, err
	}
	return c.speaks.put(ctx, servers, l)
}
