package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	switch {
	case len(os.Args) > 1 && os.Args[1] == rivalsCommand:
		err = compete(ctx, os.Args[2:])
	case len(os.Args) > 3 && os.Args[1] == floorName:
		stop() // so that a signal ends it
		err = serveFloor(os.Args[2], os.Args[3], os.Args[4:])
	case len(os.Args) == 4 && os.Args[1] == delayCommand:
		err = delay(os.Args[2:])
	default:
		err = run(ctx, os.Args[1:], os.Stdout)
	}
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "benchmark:", err)
		os.Exit(1)
	}
}

// rivalsCommand makes this program one of those that lock and lead, see rivals.go.
const rivalsCommand = "rivals"

// The names that --parts accepts. The parts "writes", "nats", "fairness", "events", "rules", "plugin", "etcd" and "death" are
// rows of the default parts.
const (
	defaultParts = sustainedPart + ",one,three,locks,full," + idlePart
	allParts     = defaultParts + ",writes,nats,fairness,events,rules,plugin,etcd,death,keys," + realPart
)

// run does all there is to do, and prints what was measured even when not all could be.
func run(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("benchmark", flag.ContinueOnError)
	grove := flags.String("grove", "grove", "the program, as a server and as a load generator")
	etcd := flags.String("etcd", "etcd", "the program")
	zookeeper := flags.String("zookeeper", "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar", "the class path of the server")
	systems := flags.String("systems",
		strings.Join([]string{"grove", withoutNATS, withSubscriber, withConsumer, withValidator, withRedis, withEtcd,
			"zookeeper", "etcd"}, ","),
		"what to measure; floor is another one")
	dir := flags.String("dir", "", "on the disk to be measured: the servers' data goes to a new folder there, removed at the end; default here")
	short := flags.Bool("quick", false, "one short round of everything, with fewer nodes and sessions")
	rounds := flags.Int("rounds", 0, "of each; default 3")
	duration := flags.Duration("duration", 0, "of a steady load; default 1.5s")
	nodes := flags.Int("nodes", 0, "that a server is filled with; default a million")
	parts := flags.String("parts", defaultParts,
		"what to do: one server, three, locks on three, and one that is full; or only the writes, fairness, events, rules, plugin or etcd "+
			"of one and three; nats compares Grove without and with a subscriber or consumer; keys fills one server by etcd's client; "+
			"sustained writes for a minute to one server and to three; death counts what clients lose when the leader is killed; "+
			"idle measures the CPU time and the memory of three members without clients; "+
			"real, which needs root and runs alone, has TLS, logins, distant members and slow disks")
	roundTrip := flags.Duration("round-trip", time.Millisecond, "between the members of the part real")
	sync := flags.Duration("sync", 2*time.Millisecond, "what a disk of the part real adds to each sync")
	victim := flags.String("kill", "follower", "the member whose clients log in again in the part real: follower or leader")
	rows := flags.String("rows", "", "only the rows whose names contain this text")
	chartFile := flags.String("chart", "", "write a chart of the part sustained to this SVG file")
	validator := flags.String("validator", "size.wasm", "the module built from examples/validators/size")
	redis := flags.String("redis", "frontend-redis", "the program built from examples/frontend-redis")
	curator := flags.String("curator", "", "the class path of Rivals.java, for locks with Curator")
	if err := flags.Parse(args); err != nil {
		return err
	}
	for part := range strings.SplitSeq(*parts, ",") {
		if !slices.Contains(strings.Split(allParts, ","), part) {
			return fmt.Errorf("--parts: %q is none of %s", part, allParts)
		}
	}
	b := &bench{dir: *dir, sizes: whole, rows: *rows, chart: *chartFile, start: time.Now()}
	if *short {
		b.sizes = quick
	}
	b.sizes.take(sizes{rounds: *rounds, duration: *duration, nodes: *nodes})
	if slices.Contains(strings.Split(*parts, ","), realPart) {
		plan := installation{grove: *grove, zookeeper: *zookeeper, etcd: *etcd, systems: strings.Split(*systems, ","),
			roundTrip: *roundTrip, sync: *sync, victim: *victim}
		if err := plan.check(*parts); err != nil {
			return err
		}
		if os.Getenv(insideVariable) == "" {
			return enterNamespaces(ctx, cmp.Or(*dir, "."), args, out)
		}
		return plan.run(ctx, b, out)
	}
	for _, name := range strings.Split(*systems, ",") {
		all := map[string]kind{
			"grove": groves(*grove), "zookeeper": zookeepers(*grove, *zookeeper, *curator), "etcd": etcds(*etcd),
			withoutNATS: grovesWithoutNATS(*grove), withValidator: grovesWithValidator(*grove, *validator), floorName: floors(*grove),
			withRedis: grovesWithRedis(*grove, *redis), withEtcd: grovesWithEtcd(*grove), withSubscriber: grovesWithSubscriber(*grove),
			withConsumer: grovesWithConsumer(*grove),
		}
		k, ok := all[name]
		if !ok {
			return fmt.Errorf("%q is none of %s", name, strings.Join(slices.Sorted(maps.Keys(all)), ", "))
		}
		b.kinds = append(b.kinds, k)
	}
	return b.run(ctx, strings.Split(*parts, ","), out)
}

// take puts what is not zero over what there is.
func (s *sizes) take(over sizes) {
	if over.rounds > 0 {
		s.rounds = over.rounds
	}
	if over.duration > 0 {
		s.duration = over.duration
	}
	if over.nodes > 0 {
		s.nodes = over.nodes
	}
}

// run does the parts that are wanted.
func (b *bench) run(ctx context.Context, parts []string, out io.Writer) (err error) {
	if b.dir, err = filepath.Abs(b.dir); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp(b.dir, "data-"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	if err := describe(out, b); err != nil {
		return err
	}
	var outcomes []*outcome
	for _, part := range []func() ([]*outcome, error){
		func() ([]*outcome, error) {
			return b.phase(ctx, 3, choose(sustainedTasks(b.sizes, 3), sustainedPart, parts))
		},
		func() ([]*outcome, error) {
			return b.phase(ctx, 1, choose(sustainedTasks(b.sizes, 1), sustainedPart, parts))
		},
		func() ([]*outcome, error) { return b.phase(ctx, 1, choose(ofOne(b.sizes), "one", parts)) },
		func() ([]*outcome, error) { return b.phase(ctx, 3, choose(ofThree(b.sizes), "three", parts)) },
		func() ([]*outcome, error) { return b.phase(ctx, 3, choose(heavyEtcdTasks(b.sizes), "three", parts)) },
		func() ([]*outcome, error) {
			find, du := searching(b.sizes, "find", "/", "--data=old-db"), searching(b.sizes, "du", "/")
			return b.filled(ctx, choose([]task{fill(b.sizes.nodes), find, du, restart(b.sizes.nodes)}, "full", parts))
		},
		func() ([]*outcome, error) { return b.filled(ctx, choose(keyTasks(b.sizes.nodes), "keys", parts)) },
		func() ([]*outcome, error) { return b.phase(ctx, 3, choose(idleTasks(b.sizes), idlePart, parts)) },
	} {
		if err == nil {
			var of []*outcome
			of, err = part()
			outcomes = append(outcomes, of...)
		}
	}
	printDetails(os.Stderr, outcomes)
	if failed := printTables(out, outcomes); err == nil {
		err = failed
	}
	if err == nil && b.chart != "" {
		err = writeChart(b.chart, outcomes)
	}
	return err
}
