// Package sizes measures a real server near its limits, on Linux:
//
//	go run -tags sizes ./cmd/internal/checks/sizes/run -grove bin/grove [-n COUNT] [-random] [-sessions COUNT] LOAD ...
//
// The loads are nodes, children, multi, watches, rules and cluster. It starts a server on loopback for each, or three for
// cluster, and prints a line for each step: the time, the processor time of the server, the p99 and the slowest write of
// another client during the step, and the resident memory after it. Cluster runs at a tenth of its size first, and the
// others but nodes at a quarter. A cost is linear if the processor time for one item is about the same at both sizes.
package sizes

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"
)

var (
	program = flag.String("grove", "grove", "the program to measure")
	count   = flag.Int("n", 1_000_000, "number of nodes, children or watches")
	crowd   = flag.Int("sessions", 50_000, "number of sessions of the load cluster")
	random  = flag.Bool("random", false, "give the nodes data that cannot be compressed")
)

const maxFrame = 1<<20 - 1 // the default of zookeeper.max_frame

// load is measured at each of its sizes, on a new server.
type load struct {
	run     func(s *server, size int)
	sizes   []int
	members int
}

// Main reads the command line, and runs the loads that it names.
func Main() {
	flag.Parse()
	if err := run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "sizes:", err)
		os.Exit(1)
	}
}

func run(names []string) error {
	loads := map[string]load{
		"nodes":    {nodes, []int{*count}, 1},
		"children": {children, []int{*count / 4, *count}, 1},
		"watches":  {watches, []int{*count / 4, *count}, 1},
		"multi":    {multi, []int{maxFrame / 4, maxFrame}, 1},
		"rules":    {rules, []int{16, 64}, 1},
		"cluster":  {cluster, []int{*count / 10, *count}, 3},
	}
	if len(names) == 3 && names[0] == holdCommand {
		return hold(names[1], names[2])
	}
	if len(names) == 0 {
		return errors.New("name a load: nodes, children, multi, watches, rules or cluster")
	}
	if *count < 1000 {
		return errors.New("-n must be at least 1000")
	}
	for _, name := range names {
		l, ok := loads[name]
		if !ok {
			return fmt.Errorf("there is no load %q", name)
		}
		for _, size := range l.sizes {
			fmt.Printf("%-38s %9s %8s %8s %11s %14s %6s\n", fmt.Sprint(name, " ", size), "items", "s", "CPU s", "CPU µs/item", "p99, worst ms", "MB")
			if err := withServers(l.members, func(s *server) { l.run(s, size) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// step measures a part of a load while another client writes, and prints a line. After an error it does nothing.
func (s *server) step(name string, items int, do func() error) {
	other := s.dial()
	if s.err != nil {
		return
	}
	defer other.Socket.Close()
	done, failed := make(chan struct{}), make(chan error)
	var writes []time.Duration
	go func() { failed <- other.probe(done, &writes) }() // ends when done is closed
	began, before := time.Now(), s.processorTime()
	err := do()
	took, spent := time.Since(began), s.processorTime()-before
	close(done)
	if err = errors.Join(err, <-failed); err != nil {
		s.err = fmt.Errorf("%s: %w", name, err)
		return
	}
	s.print(name, items, took, spent, slowest(writes))
}

// slowest returns the p99 and the longest of some times, in milliseconds.
func slowest(times []time.Duration) string {
	slices.Sort(times)
	return fmt.Sprintf("%.1f, %.1f", times[len(times)*99/100].Seconds()*1e3, times[len(times)-1].Seconds()*1e3)
}

func (s *server) print(name string, items int, took, spent time.Duration, worst string) {
	fmt.Printf("  %-36s %9d %8.2f %8.2f %11.2f %14s %6d\n",
		name, items, took.Seconds(), spent.Seconds(), spent.Seconds()*1e6/float64(items), worst, s.resident()/1e6)
}
