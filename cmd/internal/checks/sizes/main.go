// Package sizes measures a real server near its limits, on Linux:
//
//	go run -tags sizes ./cmd/internal/checks/sizes/run -grove bin/grove [-n COUNT] [-random] nodes|children|multi|watches|rules ...
//
// It starts a server on loopback for each load, and prints a line for each step: the time, the processor time of the server,
// the slowest write of another client during the step, and the resident memory after it. All loads but nodes run at a
// quarter of their size first. A cost is linear if the processor time for one item is about the same at both sizes.
package sizes

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"time"
)

var (
	program = flag.String("grove", "grove", "the program to measure")
	count   = flag.Int("n", 1_000_000, "number of nodes, children or watches")
	random  = flag.Bool("random", false, "give the nodes data that cannot be compressed")
)

const maxFrame = 1<<20 - 1 // the default of zookeeper.max_frame

// load is measured at each of its sizes, on a new server.
type load struct {
	run   func(s *server, size int)
	sizes []int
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
		"nodes":    {nodes, []int{*count}},
		"children": {children, []int{*count / 4, *count}},
		"watches":  {watches, []int{*count / 4, *count}},
		"multi":    {multi, []int{maxFrame / 4, maxFrame}},
		"rules":    {rules, []int{16, 64}},
	}
	if len(names) == 0 {
		return errors.New("name a load: nodes, children, multi, watches or rules")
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
			fmt.Printf("%-38s %9s %8s %8s %11s %14s %6s\n", fmt.Sprint(name, " ", size), "items", "s", "CPU s", "CPU µs/item", "worst write ms", "MB")
			if err := withServer(func(s *server) { l.run(s, size) }); err != nil {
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
	defer other.conn.Close()
	done, failed := make(chan struct{}), make(chan error)
	var worst time.Duration
	go func() { failed <- other.probe(done, &worst) }() // ends when done is closed
	began, before := time.Now(), s.processorTime()
	err := do()
	took, spent := time.Since(began), s.processorTime()-before
	close(done)
	if err = errors.Join(err, <-failed); err != nil {
		s.err = fmt.Errorf("%s: %w", name, err)
		return
	}
	s.print(name, items, took, spent, fmt.Sprintf("%.1f", worst.Seconds()*1e3))
}

func (s *server) print(name string, items int, took, spent time.Duration, worst string) {
	fmt.Printf("  %-36s %9d %8.2f %8.2f %11.2f %14s %6d\n",
		name, items, took.Seconds(), spent.Seconds(), spent.Seconds()*1e6/float64(items), worst, s.resident()/1e6)
}
