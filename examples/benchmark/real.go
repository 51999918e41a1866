package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// realPart measures the systems as operators run them: with TLS, logins, distant members and slow disks.
const realPart = "real"

// The further metrics of that part.
const (
	ofLeast    = "median, times round trip + sync"
	delaysBusy = "the delays, % of one processor"
	allWork    = "until all work again, ms"
	lost       = "sessions lost"
	elections  = "elections"
)

var (
	realLoads = table{heading: "A real installation", main: rate, second: p99}
	realCrowd = table{heading: realLoads.heading, main: allWork}
)

// installation is what the flags say about the part.
type installation struct {
	grove, zookeeper, etcd string // the programs, and ZooKeeper's class path
	systems                []string
	roundTrip, sync        time.Duration
	victim                 string // the role of the member that is killed
}

// check refuses what the part cannot measure.
func (in installation) check(parts string) error {
	const longest = 200 * time.Millisecond
	switch {
	case parts != realPart:
		return errors.New("--parts: real runs alone")
	case in.roundTrip < 0 || in.roundTrip > longest:
		return fmt.Errorf("--round-trip: must be from 0s to %v, and is %v", longest, in.roundTrip)
	case in.sync < 0 || in.sync > longest:
		return fmt.Errorf("--sync: must be from 0s to %v, and is %v", longest, in.sync)
	case in.victim != "follower" && in.victim != "leader":
		return fmt.Errorf("--kill: must be follower or leader, and is %q", in.victim)
	case !slices.ContainsFunc(in.systems, func(name string) bool { return slices.Contains(compared, name) }):
		return fmt.Errorf("--systems: the part real needs one of %s", strings.Join(compared, ", "))
	}
	return nil
}

// compared are the systems in the order of the table's columns.
var compared = []string{"grove", "zookeeper", "etcd"}

// run measures, and prints the table. The process must be the one that enterNamespaces has started.
func (in installation) run(ctx context.Context, b *bench, out io.Writer) (err error) {
	if b.dir, err = filepath.Abs(b.dir); err != nil {
		return err
	}
	s, err := buildSite(ctx, b.dir, in.roundTrip, in.sync)
	if err != nil {
		return err
	}
	fmt.Fprint(os.Stderr, s.description())
	files, err := initCluster(ctx, in.grove, b.dir)
	if err != nil {
		return err
	}
	b.kinds = slices.DeleteFunc([]kind{
		securedGroves(in.grove, s, files), securedZooKeepers(in.zookeeper, s, files), securedEtcds(in.etcd, s, files),
	}, func(k kind) bool { return !slices.Contains(in.systems, k.name) })
	outcomes, err := b.phase(ctx, members, realTasks(b.sizes, s, in.victim))
	if err != nil || failures(outcomes) != "" {
		s.printLogs(os.Stderr)
	}
	if len(outcomes) == 0 {
		return err
	}
	printDetails(os.Stderr, outcomes)
	fmt.Fprintf(out, "### %s, %g ms between the members\n\n", realLoads.heading, millis(in.roundTrip))
	err = errors.Join(err, describe(out, b))
	_, failed := io.WriteString(out, s.description()+realTable(outcomes)+failures(outcomes))
	return errors.Join(err, failed)
}

// description returns a line with the measured delays.
func (s *site) description() string {
	return fmt.Sprintf("Measured: %.2f ms for a round trip, %.2f ms for a write and its sync, %.2f ms for a direct write.\n",
		millis(s.roundTrip), millis(s.sync), millis(s.directWrite))
}

// printLogs writes the end of each server's log, which is gone with the disks.
func (s *site) printLogs(w io.Writer) {
	for _, disk := range s.disks {
		logs, _ := filepath.Glob(filepath.Join(disk, "*.log")) // the pattern is valid
		for _, name := range logs {
			text, _ := os.ReadFile(name)
			fmt.Fprintf(w, "\nThe end of %s:\n%s", filepath.Base(name), text[max(0, len(text)-1500):])
		}
	}
}

// realTasks returns the rows of the table. Victim is as for logInAgain.
func realTasks(s sizes, at *site, victim string) []task {
	tasks := []task{
		realWarmUp(s),
		s.writes(realLoads, 1, 1, "leader"),
		s.writes(realLoads, 1, 1, "follower"),
		s.writes(realLoads, 8, 1, ""),
		s.writes(realLoads, 256, 1, ""),
		s.writes(realLoads, 48, 16, ""),
		steady(realLoads, "reads, 64 × 1", s.load("get", 64, 1), ""),
		steady(realLoads, "ClickHouse's mix, 64 × 1", s.load("clickhouse", 64, 1), ""),
	}
	for i, t := range tasks {
		tasks[i] = at.beside(t, strings.HasPrefix(t.name, "writes") && !strings.HasSuffix(t.name, "× 16"))
	}
	return append(tasks, logInAgain(s.crowd, victim)) // last, because it leaves two members
}

// realWarmUp runs each kind of request. It pipelines them, so that Java compiles ZooKeeper also when the members are far apart.
func realWarmUp(s sizes) task {
	t := task{table: table{heading: "Warm-up"}, name: "all requests", once: true}
	t.measure = func(ctx context.Context, c *cluster) (numbers map[string]float64, err error) {
		for _, l := range []load{s.load("get", 64, 4), s.load("clickhouse", 64, 1), s.load("set", 64, 16)} {
			l.duration = s.duration / 3
			if c.name == "zookeeper" {
				l.duration = s.warmUp / 3
				if l.what == "set" {
					l.duration = s.warmUp
				}
			}
			if numbers, err = steady(t.table, t.name, l, "").measure(ctx, c); err != nil {
				return nil, err
			}
		}
		return numbers, nil
	}
	return t
}

// beside adds to a task what the delays cost. For writers that wait, it also compares their time with the least possible.
func (s *site) beside(t task, waiting bool) task {
	measure := t.measure
	t.measure = func(ctx context.Context, c *cluster) (map[string]float64, error) {
		pids, start := []string{strconv.Itoa(s.delays.Process.Pid)}, time.Now()
		before, beforeErr := spent(pids)
		numbers, err := measure(ctx, c)
		after, afterErr := spent(pids)
		if err := errors.Join(err, beforeErr, afterErr); err != nil {
			return nil, err
		}
		numbers[delaysBusy] = 100 * float64(after-before) / float64(time.Since(start))
		if waiting {
			numbers[ofLeast] = numbers[p50] / millis(s.roundTrip+s.sync)
		}
		return numbers, nil
	}
	return t
}

// realTable returns the table of the part.
func realTable(outcomes []*outcome) string {
	text := "\n| per second (p99, ms) | Grove | ZooKeeper | etcd | Grove/ZooKeeper | Grove/etcd |\n|---|---|---|---|---|---|\n"
	for _, o := range outcomes {
		if o.task.table.heading != realLoads.heading {
			continue
		}
		text += o.rows()
		for _, metric := range []string{ofLeast, lost, elections} {
			cells, has := "", false
			for _, kind := range compared {
				numbers := o.numbers[kind][metric]
				figure := digits(spreadOf(numbers).median)
				if len(numbers) > 0 && metric != ofLeast {
					figure = thousands(int(spreadOf(numbers).most))
				}
				cells, has = cells+" "+figure+" |", has || len(numbers) > 0
			}
			if has {
				text += fmt.Sprintf("| … %s |%s | |\n", metric, cells)
			}
		}
	}
	return text
}
