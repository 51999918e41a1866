// Command robust has etcd's robustness model judge what clients see of Grove. .ci/etcd-robust builds and runs it.
//
// It starts a new cluster on loopback, puts the traffic of etcd's own tests on it, lets a ZooKeeper client write the same
// keys, and makes each of the given faults once. The seed chooses their order, victims and lengths; it does not decide the
// traffic.
//
//	cluster.go    the server processes
//	faults.go     what happens to them and to their links
//	traffic.go    etcd's clients; zookeeper.go has the other one
//	renewals.go   clients that renew leases, and the judge of those
//	witness.go    watches of all keys, which take the place of etcd's log
//	order.go      finds the request of each revision
//	errors.go     finds the cause of each error
//	judge.go      asks the model
//	logs.go       counts what the servers have logged
//
// The status is 0 if the model accepts the history, 1 if it refuses it, and 2 if the run has failed in another way.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const (
	runLimit = 20 * time.Minute // ends a run that hangs
	patience = 2 * time.Minute  // limits each wait for the cluster
)

var errRefused = errors.New("the history is refused")

// options are the flags.
type options struct {
	grove, dir, traffic, faults string
	feed, expect, release       string
	members                     int
	revisions, during, keep     int64
	seed                        uint64
	judgeLimit                  time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.grove, "grove", "grove", "the program of the servers")
	flag.StringVar(&o.release, "release", "", "the last release, which starts the cluster once, and so gives it its feature level")
	flag.StringVar(&o.dir, "dir", "", "a new folder for their data and logs")
	flag.StringVar(&o.traffic, "traffic", "etcd", "etcd or kubernetes")
	flag.StringVar(&o.faults, "faults", "", "all, or some of "+strings.Join(faultNames(), ","))
	flag.IntVar(&o.members, "members", 3, "the size of the cluster; faults need at least 3")
	flag.Int64Var(&o.revisions, "revisions", 100, "that the clients write before each fault, and after the last")
	flag.Int64Var(&o.during, "during", 20, "revisions that they write during each fault that spares a member")
	flag.Int64Var(&o.keep, "keep", 0, "of the newest revisions that no client compacts")
	flag.StringVar(&o.feed, "feed", "", "a small feed.max_bytes")
	flag.StringVar(&o.expect, "expect", "", "what the faults must cause, such as elections,installed-snapshots")
	flag.DurationVar(&o.judgeLimit, "judge-limit", 5*time.Minute, "after which the model gives up, which fails the run")
	flag.Uint64Var(&o.seed, "seed", 1, "of the faults")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	seen, err := record(ctx, o)
	cancel()
	stop()
	if err == nil {
		err = judge(seen, o.dir, o.judgeLimit)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "robust:", err)
		if errors.Is(err, errRefused) {
			os.Exit(1)
		}
		os.Exit(2)
	}
}

// record runs the cluster, the clients and the faults, and returns what the clients have seen.
func record(ctx context.Context, o options) (*history, error) {
	random := rand.New(rand.NewPCG(o.seed, 0))
	chosen, err := chooseFaults(o.faults, random)
	switch {
	case err != nil:
		return nil, err
	case kinds[o.traffic] == nil:
		return nil, fmt.Errorf("-traffic: %q is neither etcd nor kubernetes", o.traffic)
	case o.members < 1 || len(chosen) > 0 && o.members < 3:
		return nil, errors.New("-members: a run needs one member, and three for faults")
	case o.dir == "":
		return nil, errors.New("usage: robust -dir FOLDER [flags]")
	}
	fmt.Printf("members: %d, traffic: %s, seed: %d, program: %s\n", o.members, o.traffic, o.seed, filepath.Base(o.grove))
	c, err := newCluster(o)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if err := c.bootstrap(ctx); err != nil {
		return nil, err
	}
	t, err := startTraffic(ctx, c, o)
	defer t.close()
	if err != nil {
		return nil, err
	}
	var outages []outage
	for _, f := range chosen {
		if err := t.witness.awaitMore(ctx, o.revisions); err != nil {
			return nil, err
		}
		made, err := f.run(ctx, c, t, o.during, random)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
		outages = append(outages, made)
	}
	if err := t.witness.awaitMore(ctx, o.revisions); err != nil {
		return nil, err
	}
	h, err := t.finish(ctx)
	if err != nil {
		return nil, err
	}
	h.outages = outages
	return h, checkLogs(c.members, o.expect)
}

// split returns the parts of a list with commas.
func split(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// until waits until a condition holds. Its error says what has not happened.
func until(ctx context.Context, what string, holds func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for !holds() {
		if !pause(ctx, 50*time.Millisecond) {
			return fmt.Errorf("waited in vain until %s: %w", what, ctx.Err())
		}
	}
	return nil
}

// pause waits for some time, and reports whether ctx still lasts.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
