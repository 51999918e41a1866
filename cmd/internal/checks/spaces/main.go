// Command spaces loads the spaces that .ci/spaces has made. Each has an account of its name, with the password in $PASSWORD.
//
//	spaces flood SERVERS     floods /flood until the input ends, and fails unless it has met the quota
//	spaces measure SERVERS   prints how floods of /flood affect the writers of /orders
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// span is the time of one measurement, and settle that of the load before it.
const span, settle = 4 * time.Second, time.Second

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	err := errors.New("usage: spaces flood|measure SERVERS")
	if len(os.Args) == 3 {
		switch servers := strings.Split(os.Args[2], ","); os.Args[1] {
		case "flood":
			err = flood(ctx, servers)
		case "measure":
			err = measure(ctx, servers)
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "FAILED:", err)
		os.Exit(1)
	}
}

// flood prints one line when it has begun, and one when it has ended.
func flood(ctx context.Context, servers []string) error {
	loads := []*load{
		{space: "flood", sessions: 200, depth: 2, size: 100},
		{space: "flood", sessions: 4, depth: 200, size: 100, creates: true},
		{space: "flood", sessions: 4, depth: 1, size: 128 << 10},
	}
	start := time.Now()
	err := during(ctx, servers, loads, func() error {
		fmt.Println("flood: 208 sessions write")
		_, err := io.Copy(io.Discard, os.Stdin)
		return err
	})
	var writes, refused int64
	for _, l := range loads {
		writes, refused = writes+l.writes.Load(), refused+l.overQuota.Load()
	}
	fmt.Printf("flood: %d writes in %.0f s, and %d more that its quota has refused\n", writes, time.Since(start).Seconds(), refused)
	if err == nil && refused == 0 {
		return errors.New("the flood has not met its quota")
	}
	return err
}

func measure(ctx context.Context, servers []string) error {
	floods := []*load{
		nil,
		{space: "flood", sessions: 500, depth: 1, size: 100},
		{space: "flood", sessions: 8, depth: 500, size: 100},
		{space: "flood", sessions: 16, depth: 1, size: 512 << 10},
	}
	quiet, err := dial(ctx, servers[0], "orders")
	if err != nil {
		return err
	}
	defer quiet.Close()
	fmt.Println("| one writer beside | median, ms | p99, ms | median, times that alone | writes of the flood per second |\n|---|---|---|---|---|")
	var alone float64
	for _, l := range floods {
		name, loads := "nothing", []*load(nil)
		if l != nil {
			name, loads = l.String(), []*load{l}
		}
		err := during(ctx, servers, loads, func() error {
			var times []float64
			rates, err := ratesOf(loads, func(counts bool) error {
				start := time.Now()
				_, err := quiet.Set(ctx, "/orders", nil, -1)
				if counts {
					times = append(times, time.Since(start).Seconds()*1000)
				}
				return err
			})
			if err != nil {
				return err
			}
			slices.Sort(times)
			if l == nil {
				alone, rates = times[len(times)/2], []float64{0}
			}
			median := times[len(times)/2]
			fmt.Printf("| %s | %.2f | %.1f | %.1f | %.0f |\n", name, median, times[len(times)*99/100], median/alone, rates[0])
			return nil
		})
		if err != nil {
			return err
		}
	}
	rivals := []*load{{space: "orders", sessions: 3, depth: 32, size: 100}, {space: "flood", sessions: 500, depth: 2, size: 100}}
	return during(ctx, servers, rivals, func() error {
		rates, err := ratesOf(rivals, func(bool) error { return nil })
		if err == nil {
			fmt.Printf("\nTwo spaces of one weight: %v makes %.0f writes per second, and %v makes %.0f; the ratio is %.2f.\n\n",
				rivals[0], rates[0], rivals[1], rates[1], rates[0]/rates[1])
		}
		return err
	})
}

// ratesOf returns the writes a second of running loads. It calls probe every 10 ms, and tells it whether they have settled.
func ratesOf(loads []*load, probe func(counts bool) error) (rates []float64, err error) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for _, length := range []time.Duration{settle, span} {
		start := time.Now()
		for _, l := range loads {
			l.writes.Store(0)
		}
		for ; time.Since(start) < length; <-tick.C {
			if err := probe(length == span); err != nil {
				return nil, err
			}
		}
		rates = nil
		for _, l := range loads {
			rates = append(rates, float64(l.writes.Load())/time.Since(start).Seconds())
		}
	}
	return rates, nil
}
