package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// sizes say how much work a run does.
type sizes struct {
	rounds    int
	duration  time.Duration // of a steady load
	sustained time.Duration // of the load that is long enough to overrun the change log
	headline  time.Duration // of the loads of the part "sustained"
	warmUp    time.Duration // of ZooKeeper
	idle      time.Duration // of a rest in the part "idle"
	nodes     int           // that a server is filled with
	sessions  int           // that connect
	watchers  int
	crowd     int // clients that log in again at once
}

var (
	whole = sizes{rounds: 3, duration: 1500 * time.Millisecond, sustained: 15 * time.Second, warmUp: 15 * time.Second,
		nodes: 1_000_000, sessions: 10_000, watchers: 10_000, crowd: 5_000, headline: time.Minute, idle: 20 * time.Second}
	quick = sizes{rounds: 1, duration: time.Second, sustained: 2 * time.Second, warmUp: 5 * time.Second,
		nodes: 50_000, sessions: 1_000, watchers: 1_000, crowd: 500, headline: 5 * time.Second, idle: 5 * time.Second}
)

// task is one load. It runs on every system, round by round, and each round returns a number for each metric.
type task struct {
	table   table
	name    string
	once    bool     // the task takes long, and runs for one round only
	extras  []string // the extra kinds on which the task runs too
	only    string   // the one kind on which the task runs besides these; "" for all that are not extra
	part    string   // the part, such as "writes", that selects the task; see choose
	servers int      // the size of the cluster, for the table of events and the chart
	natsRow string   // the name of the task in the table "NATS"; "" if it is not there
	measure measurement
}

// measurement runs one round of a task on a cluster, and returns a number for each metric.
type measurement = func(ctx context.Context, c *cluster) (map[string]float64, error)

// choose returns those tasks of a phase that the parts select. The part with the name of the phase selects all but the
// locks. The warm-up, which no table shows, always stays.
func choose(tasks []task, phase string, parts []string) []task {
	return slices.DeleteFunc(tasks, func(t task) bool {
		if t.natsRow != "" && slices.Contains(parts, "nats") {
			return false
		}
		return t.table.main != "" && !slices.Contains(parts, t.part) && (t.part == "locks" || !slices.Contains(parts, phase))
	})
}

// in returns the task as one that a part selects.
func (t task) in(part string) task {
	t.part = part
	return t
}

// also returns the task with extra kinds to run on.
func (t task) also(extras ...string) task {
	t.extras = extras
	return t
}

// runsOn reports whether the task is measured on a kind of server.
func (t task) runsOn(k kind) bool {
	return slices.Contains(t.extras, k.name) || t.only == k.name || !k.extra && t.only == ""
}

// title names a task outside of its table.
func (t task) title() string { return t.table.heading + ": " + t.name }

// The metrics.
const (
	rate         = "per second"
	perProcessor = "per processor second" // of all servers together, in user and kernel mode
	p50          = "p50, ms"              // or the time of an event that happens once in a round
	p99          = "p99, ms"
	p999         = "p99.9, ms"
	snapshots    = "snapshots" // of all servers together
	bytes        = "memory, MB"
	diskBytes    = "disk, MB"
	busy         = "% of one processor"
	backlog      = "until NATS has all changes, ms"
	gaps         = "gaps"
	writeRate    = "writes per second"
	slowdown     = "time, as a ratio to no rule"
	perChange    = "processor time per change, µs"

	builtInRate         = "built in, per second"
	builtInPerProcessor = "built in, per processor second"
	ofBuiltIn           = "plugin/built in"

	disk    = "the disk alone, p50, ms"
	inSyncs = "p50, times that of the disk"
)

// steady returns a task that puts a load on a cluster. where is "leader", "follower", or "" for all servers.
func steady(in table, name string, l load, where string) task {
	return task{table: in, name: name, measure: func(ctx context.Context, c *cluster) (map[string]float64, error) {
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
			m, err = c.driver().put(ctx, servers, l)
			return err
		})
		numbers := u.rates(m)
		numbers[p50], numbers[p99], numbers[p999] = millis(m.p50), millis(m.p99), millis(m.p999)
		return numbers, err
	}}
}

// warmUp returns a load that no table shows. ZooKeeper gets a longer one, or its first rounds would measure Java's compiler.
func warmUp(s sizes) task {
	t := task{table: table{heading: "Warm-up"}, name: "writes, 16 × 4", once: true}
	t.extras = []string{withoutNATS, withSubscriber, withConsumer, withValidator, withRedis, withEtcd}
	t.measure = func(ctx context.Context, c *cluster) (map[string]float64, error) {
		l := load{what: "set", sessions: 16, depth: 4, duration: s.duration}
		if c.name == "zookeeper" {
			l.duration = s.warmUp
		}
		return steady(t.table, t.name, l, "").measure(ctx, c)
	}
	return t
}

func millis(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e6 }

// load returns a steady load of so many sessions, each with depth requests in flight.
func (s sizes) load(what string, sessions, depth int) load {
	return load{what: what, sessions: sessions, depth: depth, duration: s.duration}
}

// writes returns a task of the part "writes". Where is as for steady.
func (s sizes) writes(in table, sessions, depth int, where string) task {
	name := fmt.Sprintf("writes, %s × %d", thousands(sessions), depth)
	if where != "" {
		name += ", " + where
	}
	return steady(in, name, s.load("set", sessions, depth), where).in("writes")
}

// ofOne returns the tasks for a single server.
func ofOne(s sizes) []task {
	return append([]task{
		connect(s.sessions, s.duration).also(floorName), // first, because it measures memory
		warmUp(s),
		steady(oneServer, "reads, 8 × 32", s.load("get", 8, 32), ""),
		steady(oneServer, "reads, 64 × 1", s.load("get", 64, 1), "").also(floorName),
		besideDisk(s.writes(oneServer, 1, 1, "")).also(floorName).inNATSTable("one server, 1 × 1"),
		s.writes(oneServer, 8, 1, "").inNATSTable("one server, 8 × 1"),
		s.writes(oneServer, 64, 1, "").also(withValidator),
		s.writes(oneServer, 256, 1, "").inNATSTable("one server, 256 × 1"),
		s.writes(oneServer, 1024, 1, ""),
		s.writes(oneServer, 64, 16, ""),
		fairness(s, "one server"),
		watched(s.watchers, true).also(floorName),
		watched(s.watchers, false).also(floorName),
	}, slices.Concat(eventTasks(s, 1), ruleTasks(s), pluginTasks(s), etcdTasks(s, "one server"))...)
}

// ofThree returns the tasks for a cluster of three servers.
func ofThree(s sizes) []task {
	election := succession().in("locks")
	election.once = true // it takes a session timeout, and varies little
	return slices.Concat([]task{
		warmUp(s),
		s.writes(threeServers, 1, 1, "leader").also(floorName).inNATSTable("three servers, 1 × 1"),
		s.writes(threeServers, 1, 1, "follower"),
		s.writes(threeServers, 8, 1, "").inNATSTable("three servers, 8 × 1"),
		s.writes(threeServers, 64, 1, ""),
		s.writes(threeServers, 256, 1, "").inNATSTable("three servers, 256 × 1"),
		s.writes(threeServers, 48, 16, "").also(withoutNATS, withSubscriber),
		steady(threeServers, "90% reads, 24 × 16", s.load("mixed", 24, 16), ""),
		fairness(s, "three servers"),
	}, eventTasks(s, 3), etcdTasks(s, "three servers"), []task{
		handOver(100).in("locks"),
		election,
		failover(), // at the end, because a restarted ZooKeeper is no longer warm
		leaderDeath(),
	})
}

// watched measures how long an event takes. A watch of etcd stays. One of ZooKeeper's protocol must be set again: in
// lockstep that happens after the measurement, and otherwise while the other watchers still wait for the event.
func watched(watchers int, lockstep bool) task {
	name := fmt.Sprintf("event for %s watchers", thousands(watchers))
	if !lockstep {
		name += " that reread"
	}
	t := steady(waits, name, load{what: "watch", sessions: watchers, count: 5, lockstep: lockstep}, "")
	measure := t.measure
	t.measure = func(ctx context.Context, c *cluster) (map[string]float64, error) {
		numbers, err := measure(ctx, c)
		delete(numbers, rate) // of events, with pauses between them
		return numbers, err
	}
	return t
}
