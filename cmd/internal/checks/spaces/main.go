//go:build spaces

// Command spaces loads the spaces that .ci/spaces has made. Each has an account of its name, with the password in $PASSWORD.
//
//	spaces flood SERVERS     floods /flood until the input ends, and fails unless it has met the quota
//	spaces measure SERVERS   prints how floods of /flood affect the writers of /orders
//	spaces weights SERVERS   floods /team0 to /team19, and compares their rates with their weights, 1 to 4 in turn
//	spaces write SERVER      is the writer of /orders
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// span is the time of one measurement, and settle that of the load before it.
const span, settle = 3 * time.Second, 2 * time.Second

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	err := errors.New("usage: spaces flood|measure|weights|write SERVERS")
	if len(os.Args) == 3 {
		switch servers := strings.Split(os.Args[2], ","); os.Args[1] {
		case "flood":
			err = flood(ctx, servers)
		case "write":
			err = write(ctx, servers[0])
		case "measure":
			err = measure(ctx, servers)
		case "weights":
			err = weights(ctx, servers)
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
		{},
		{space: "flood", sessions: 500, depth: 1, size: 100},
		{space: "flood", sessions: 8, depth: 500, size: 100},
		{space: "flood", sessions: 16, depth: 1, size: 512 << 10},
	}
	alone := make(map[*load]float64) // measured first, because a write of /orders has an effect for 10 s
	for _, l := range floods[1:] {
		err := during(ctx, servers, []*load{l}, func() error {
			alone[l] = ratesOf(l)[0]
			return nil
		})
		if err != nil {
			return err
		}
	}
	fmt.Println("| one writer beside | median, ms | p99, ms | writes of the flood per second | the flood alone |")
	fmt.Println("|---|---|---|---|---|")
	for _, l := range floods {
		err := during(ctx, servers, []*load{l}, func() error {
			// In this process, the writer would wait for the goroutines of the flood.
			writer := exec.CommandContext(ctx, os.Args[0], "write", servers[0])
			writer.Stderr = os.Stderr
			var printed []byte
			var failure error
			done := make(chan struct{})
			go func() { printed, failure = writer.Output(); close(done) }()
			rates := ratesOf(l)
			if <-done; failure != nil {
				return failure
			}
			var median, p99 float64
			_, err := fmt.Sscan(string(printed), &median, &p99)
			fmt.Printf("| %v | %.2f | %.1f | %.0f | %.0f |\n", l, median, p99, rates[0], alone[l])
			return err
		})
		if err != nil {
			return err
		}
	}
	few, many := &load{space: "orders", sessions: 3, depth: 32, size: 100}, &load{space: "flood", sessions: 500, depth: 2, size: 100}
	return during(ctx, servers, []*load{few, many}, func() error {
		rates := ratesOf(few, many)
		fmt.Printf("\nTwo spaces of one weight: %v makes %.0f writes per second, and %v makes %.0f; the ratio is %.2f.\n\n",
			few, rates[0], many, rates[1], rates[0]/rates[1])
		return nil
	})
}

// weights floods twenty spaces, with 3 to 21 sessions each.
func weights(ctx context.Context, servers []string) error {
	var loads []*load
	for i := range 20 {
		loads = append(loads, &load{space: fmt.Sprint("team", i), sessions: 3 + i%3*9, depth: 16, size: 100})
	}
	return during(ctx, servers, loads, func() error {
		rates, sum, weights := ratesOf(loads...), 0.0, 0.0
		for i := range rates {
			sum, weights = sum+rates[i], weights+float64(1+i%4)
			rates[i] /= float64(1 + i%4)
		}
		fmt.Printf("Twenty spaces make %.0f writes per second. Each gets %.2f to %.2f times the share of its weight.\n\n",
			sum, slices.Min(rates)*weights/sum, slices.Max(rates)*weights/sum)
		return nil
	})
}

// write writes every 10 ms, and prints the median and the p99 in milliseconds.
func write(ctx context.Context, server string) error {
	c, err := dial(ctx, server, "orders")
	if err != nil {
		return err
	}
	defer c.Close()
	var times []float64
	for begin := time.Now(); time.Since(begin) < settle+span || len(times) == 0; <-time.After(10 * time.Millisecond) {
		start := time.Now()
		if _, err := c.Set(ctx, "/orders", nil, -1); err != nil {
			return err
		}
		if start.Sub(begin) >= settle {
			times = append(times, time.Since(start).Seconds()*1000)
		}
	}
	slices.Sort(times)
	fmt.Println(times[len(times)/2], times[len(times)*99/100])
	return nil
}

// ratesOf returns the writes a second of running loads, once they have settled.
func ratesOf(loads ...*load) (rates []float64) {
	<-time.After(settle)
	start := time.Now()
	for _, l := range loads {
		l.writes.Store(0)
	}
	<-time.After(span)
	for _, l := range loads {
		rates = append(rates, float64(l.writes.Load())/time.Since(start).Seconds())
	}
	return rates
}
