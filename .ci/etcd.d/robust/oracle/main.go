// Command oracle sends the same random requests to Grove and to etcd, and compares every answer and event. The judge
// .ci/etcd.d/oracle runs it.
//
//	script.go     chooses the steps; step.go prints and reads them
//	servers.go    the processes of one side
//	users.go      the logins, and the steps that change users and roles
//	run.go        takes a step on both sides
//	answers.go    what may differ between two answers
//	watches.go    the watchers of both sides
//	known.go      the requests that Grove answers differently on purpose
//	shrink.go     drops the steps that a difference does not need
//
// etcd has one member, however many Grove has. The status is 0 if both agree, 1 if they differ, and 2 if a run has failed in
// another way.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// options are the flags.
type options struct {
	grove, release, etcd, dir, replay string
	members, steps, more              int
	auth                              bool
	first, seeds                      uint64
	patience, shrink                  time.Duration
}

// difference is the error for a step in which Grove has not done what etcd has.
type difference struct{ what, grove, etcd string }

func (d *difference) Error() string {
	return fmt.Sprintf("%s differs\n  Grove: %s\n  etcd:  %s", d.what, d.grove, d.etcd)
}

func main() {
	var o options
	flag.StringVar(&o.grove, "grove", "grove", "the program of Grove; with \"\", a second etcd takes its place")
	flag.StringVar(&o.release, "release", "", "the last release, which starts the cluster; the steps then upgrade it")
	flag.StringVar(&o.etcd, "etcd", "etcd", "the program of etcd")
	flag.StringVar(&o.dir, "dir", "", "the folder for the data and logs; those of a run that has failed stay")
	flag.StringVar(&o.replay, "replay", "", "a file with the steps that a failure has printed, to take in place of random ones")
	flag.BoolVar(&o.auth, "auth", false, "enable authentication, change the rights, and send the requests as several users")
	flag.IntVar(&o.members, "members", 1, "the size of Grove's cluster")
	flag.IntVar(&o.steps, "steps", 1000, "of each seed")
	flag.Uint64Var(&o.first, "seed", 1, "the first seed")
	flag.Uint64Var(&o.seeds, "seeds", 1, "how many seeds to run")
	flag.DurationVar(&o.patience, "patience", 2*time.Minute, "after which a step counts as hanging")
	flag.DurationVar(&o.shrink, "shrink", time.Minute, "how long to look for fewer steps that show a difference")
	flag.IntVar(&o.more, "more", 0, "how many differences of a seed to print and pass, before one ends it")
	flag.Parse()
	if o.dir == "" || o.members < 1 {
		fmt.Fprintln(os.Stderr, "usage: oracle -dir FOLDER [flags]")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	status := 0
	for seed := o.first; seed < o.first+o.seeds && (status == 0 || o.more > 0) && ctx.Err() == nil; seed++ {
		status = max(status, runSeed(ctx, o, seed))
	}
	stop()
	os.Exit(status)
}

// runSeed prints the outcome of one seed, and returns its status.
func runSeed(ctx context.Context, o options, seed uint64) int {
	next := newScript(seed, o).next
	if o.replay != "" {
		steps, err := readSteps(o.replay)
		if err != nil {
			fmt.Fprintln(os.Stderr, "oracle:", err)
			return 2
		}
		next = replay(steps)
	}
	r, err := play(ctx, o, next)
	if err == nil && r.more < o.more {
		return 1
	} else if err == nil {
		fmt.Printf("seed %d: %d steps, %d errors and %d events are the same\n", seed, len(r.taken), r.errors, r.events)
		return 0
	}
	fmt.Printf("seed %d, members %d, step %d: %v\nthe logs are in %s\n", seed, o.members, len(r.taken), err, r.dir)
	var d *difference
	if !errors.As(err, &d) {
		return 2
	}
	steps, d := shrink(ctx, o, r.taken, d)
	fmt.Printf("these %d steps show it with -replay FILE:\n", len(steps))
	for _, s := range steps {
		fmt.Println(s)
	}
	fmt.Println(d)
	return 1
}
