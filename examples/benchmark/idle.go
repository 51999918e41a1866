package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	idlePart     = "idle"
	idleKeyBytes = 256
	idleTime     = "CPU time in a minute, ms"
)

// idleTasks returns the steps that measure new members without clients: their CPU time, and their memory as they get keys.
func idleTasks(s sizes) []task {
	tasks := []task{{table: table{heading: idleCost.heading, main: idleTime}, name: idleTime,
		measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
			u, err := c.usageDuring(func() error { return rest(ctx, s.idle) })
			first, last := u[0], u[len(u)-1]
			return map[string]float64{idleTime: millis(last.spent-first.spent) / last.at.Sub(first.at).Minutes()}, err
		}}}
	from := 0
	for _, to := range []int{0, s.nodes / 100, s.nodes / 40, s.nodes / 20, s.nodes / 10, s.nodes / 4} {
		tasks = append(tasks, memoryWithKeys(from, to, s.idle))
		from = to
	}
	for i := range tasks {
		tasks[i] = tasks[i].forEtcdClients(idlePart)
	}
	return tasks
}

// memoryWithKeys returns a task that adds the keys from one number up to another, and reads the memory after a rest.
func memoryWithKeys(from, to int, idle time.Duration) task {
	return task{table: idleCost, name: fmt.Sprintf("memory with %s keys, MB", thousands(to)), once: true,
		measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
			err := newEtcd().with(ctx, c.servers[0].client, func(client *clientv3.Client) error {
				return putKeys(ctx, client, from, to, to, strings.Repeat(string(value), 3)[:idleKeyBytes])
			})
			if err == nil {
				err = rest(ctx, idle)
			}
			if err != nil {
				return nil, err
			}
			sum, err := c.proportional()
			return map[string]float64{bytes: sum / 1e6}, err
		}}
}

// proportional returns the bytes of all processes of a cluster. A page that several processes share counts once (PSS).
func (c *cluster) proportional() (sum float64, err error) {
	for _, s := range c.servers {
		for _, pid := range s.processes() {
			kibibytes, err := strconv.ParseFloat(strings.TrimSuffix(field("/proc/"+pid+"/smaps_rollup", "Pss"), " kB"), 64)
			if err != nil {
				return 0, fmt.Errorf("memory of process %s: %w", pid, err)
			}
			sum += kibibytes * 1024
		}
	}
	return sum, nil
}

// rest waits for a time, unless ctx ends first.
func rest(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
