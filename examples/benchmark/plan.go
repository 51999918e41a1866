package main

import (
	"context"
	"fmt"
	"time"
)

// sizes are how much is done.
type sizes struct {
	rounds   int
	duration time.Duration // of a steady load
	nodes    int           // that a server is filled with
	sessions int           // that connect
	watchers int
}

var (
	whole = sizes{rounds: 3, duration: 3 * time.Second, nodes: 1_000_000, sessions: 10_000, watchers: 10_000}
	quick = sizes{rounds: 1, duration: time.Second, nodes: 50_000, sessions: 1_000, watchers: 1_000}
)

// The tables, by their headings on the page "benchmarks" of the manual.
const (
	readsOfOne    = "Reads, one server"
	writesOfOne   = "Writes, one server"
	writesOfThree = "Writes, three servers"
	sessionsOfOne = "Sessions and watches, one server"
	locksOfThree  = "Locks and elections, three servers"
	failOver      = "Fail-over"
	memory        = "Memory and garbage collection"
)

// task is one thing that is measured on every kind of server, round by round, each round giving numbers by metric.
type task struct {
	table   string
	name    string
	once    bool // one round only, for it takes long
	floor   bool // the floor is measured too
	goals   []goal
	measure func(ctx context.Context, c *cluster) (map[string]float64, error)
}

// withFloor has a task measured on the floor too, see floor.go.
func withFloor(t task) task {
	t.floor = true
	return t
}

// title names a task outside of its table.
func (t task) title() string { return t.table + ": " + t.name }

// The metrics, and which are better when they are more.
const (
	rate         = "per second"
	perProcessor = "per processor second" // of all servers together, in user and kernel mode
	p50          = "p50, ms"
	p99          = "p99, ms"
	bytes        = "memory, MB"
	busy         = "% of one processor"
	wait         = "ms"

	disk    = "the disk alone, p50, ms"
	inSyncs = "p50, times that of the disk"
)

func moreIsBetter(metric string) bool { return metric == rate || metric == perProcessor }

// steady is a task that puts a load on a cluster. With follower it asks the servers that do not lead, else with leader
// that which does, else all of them.
func steady(table, name string, l load, where string, goals ...goal) task {
	return task{table: table, name: name, goals: goals, measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
		servers, err := c.addresses(ctx)
		if err != nil {
			return nil, err
		}
		switch where {
		case "leader":
			servers = servers[:1]
		case "follower":
			servers = servers[1:2]
		}
		var m measured
		u, err := c.usageDuring(func() (err error) {
			m, err = c.speaks.put(ctx, servers, l)
			return err
		})
		numbers := u.rates(m)
		numbers[p50], numbers[p99] = millis(m.p50), millis(m.p99)
		if l.sessions*l.depth > 1 {
			delete(numbers, p50) // it follows from the rate
		}
		return numbers, err
	}}
}

// warmUp is a load that no table shows. Without it, the first rounds would measure how Java compiles ZooKeeper.
func warmUp(s sizes) task {
	t := steady("Warm-up", "writes, 16 clients × 4", load{what: "set", sessions: 16, depth: 4, duration: 5 * s.duration}, "")
	t.once = true
	return t
}

func millis(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e6 }

// ofOne is measured on a single server, ofThree on a cluster of three.
func ofOne(s sizes) []task {
	l := func(what string, sessions, depth int) load {
		return load{what: what, sessions: sessions, depth: depth, duration: s.duration}
	}
	return []task{
		withFloor(connect(s.sessions)), // first, because it measures memory
		warmUp(s),
		steady(readsOfOne, "8 sessions × 32 in flight", l("get", 8, 32), "", goal{rate, 10, "zookeeper"}),
		withFloor(steady(readsOfOne, "64 sessions × 1", l("get", 64, 1), "")),
		withFloor(besideDisk(steady(writesOfOne, "1 client × 1", l("set", 1, 1), "", goal{rate, 1.5, "zookeeper"}))),
		steady(writesOfOne, "64 clients × 1", l("set", 64, 1), ""),
		steady(writesOfOne, "64 clients × 16", l("set", 64, 16), "", goal{rate, 4, "zookeeper"}, goal{p99, 0.25, "zookeeper"}),
		steady(writesOfOne, "1,024 clients × 1", l("set", 1024, 1), ""),
		withFloor(watched(s.watchers, true)),
		withFloor(watched(s.watchers, false)),
	}
}

func ofThree(s sizes) []task {
	l := func(what string, sessions, depth int) load {
		return load{what: what, sessions: sessions, depth: depth, duration: s.duration}
	}
	return []task{
		warmUp(s),
		withFloor(steady(writesOfThree, "1 client × 1, at the leader", l("set", 1, 1), "leader", goal{rate, 1.5, "zookeeper"})),
		steady(writesOfThree, "1 client × 1, at a follower", l("set", 1, 1), "follower", goal{rate, 1.5, "zookeeper"}),
		steady(writesOfThree, "64 clients × 1", l("set", 64, 1), ""),
		steady(writesOfThree, "64 clients × 1, at a follower", l("set", 64, 1), "follower"),
		steady(writesOfThree, "48 clients × 16", l("set", 48, 16), "", goal{rate, 5, "zookeeper"}),
		steady(writesOfThree, "256 clients × 1", l("set", 256, 1), "", goal{rate, 5, "zookeeper"}),
		steady(writesOfThree, "1,024 clients × 1", l("set", 1024, 1), ""),
		steady(writesOfThree, "90 % reads, 10 % writes, 24 clients × 16", l("mixed", 24, 16), "", goal{rate, 5, "zookeeper"}),
		failover(),
	}
}

// watched measures how long an event takes. A watch of etcd stays. One of ZooKeeper's protocol must be set again: in
// lockstep that happens after the measurement, and otherwise while the other watchers still wait for the event.
func watched(watchers int, lockstep bool) task {
	name := fmt.Sprintf("one event for %s watchers", digits(float64(watchers)))
	if !lockstep {
		name += " that read again at once"
	}
	t := steady(sessionsOfOne, name, load{what: "watch", sessions: watchers, count: 5, lockstep: lockstep}, "",
		goal{p99, 0.4, "zookeeper"}, goal{p99, 0.9, "etcd"})
	measure := t.measure
	t.measure = func(ctx context.Context, c *cluster) (map[string]float64, error) {
		numbers, err := measure(ctx, c)
		delete(numbers, rate) // of events, with pauses between them
		return numbers, err
	}
	return t
}
