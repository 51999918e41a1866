package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"
)

// What programs use on top of the servers: locks and elections, of sdk/recipes on Grove, of Curator on ZooKeeper, and of the
// package concurrency on etcd. Each runs in processes of its own, see rivals.go and Rivals.java, which take the same
// arguments: SERVERS, and "handover COUNT" or "lead".

// rival is a process that locks or leads.
func (c *cluster) rival(ctx context.Context, args ...string) (*exec.Cmd, *bufio.Scanner, error) {
	if len(c.rivals) == 0 {
		return nil, nil, errors.New("there is no program that locks")
	}
	servers, err := c.addresses(ctx)
	if err != nil {
		return nil, nil, err
	}
	cmd := exec.CommandContext(ctx, c.rivals[0], slices.Concat(c.rivals[1:], []string{strings.Join(servers, ",")}, args)...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, nil, err
	}
	return cmd, bufio.NewScanner(out), cmd.Start()
}

// handOver has two clients pass a lock to each other, and sees how long it takes from the release until the other has it.
func handOver(count int) task {
	return task{table: waits, name: "lock handover", measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
		cmd, lines, err := c.rival(ctx, "handover", strconv.Itoa(count))
		if err != nil {
			return nil, err
		}
		var times []float64
		for lines.Scan() {
			micros, err := strconv.ParseFloat(lines.Text(), 64)
			if err != nil {
				break
			}
			times = append(times, micros/1000)
		}
		if err := cmd.Wait(); err != nil || len(times) != count {
			return nil, fmt.Errorf("the lock was passed on %d times, not %d: %w", len(times), count, err)
		}
		slices.Sort(times)
		return map[string]float64{p50: times[count/2], p99: times[(count-1)*99/100]}, nil
	}}
}

// succession kills the process that leads, and sees when the other one does. Its session has a time-out of 4 s.
func succession() task {
	return task{table: waits, name: "election of a client", measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		first, firstLines, err := c.rival(ctx, "lead")
		if err != nil {
			return nil, err
		}
		defer func() { _ = first.Wait() }() // says that it was killed
		defer cancel()
		if err := says(firstLines, "leads"); err != nil {
			return nil, err
		}
		next, nextLines, err := c.rival(ctx, "lead")
		if err != nil {
			return nil, err
		}
		defer func() { _ = next.Wait() }()
		defer cancel()
		if err := says(nextLines, "waits"); err != nil {
			return nil, err
		}
		time.Sleep(time.Second) // until it is a candidate
		if err := first.Process.Kill(); err != nil {
			return nil, err
		}
		begun := time.Now()
		if err := says(nextLines, "leads"); err != nil {
			return nil, err
		}
		return map[string]float64{p50: millis(time.Since(begun))}, nil
	}}
}

func says(lines *bufio.Scanner, what string) error {
	for lines.Scan() {
		if lines.Text() == what {
			return nil
		}
	}
	return fmt.Errorf("the program ended before it said %q: %w", what, lines.Err())
}
