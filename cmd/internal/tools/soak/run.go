package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk/client"
)

// Run runs a cluster under load and faults until the time is over or ctx ends, and then checks the data. An error means that
// the run itself failed. The result of the checks is in the Summary. After an error the Summary has the results of the
// checks that were still possible.
func Run(ctx context.Context, cfg Config) (Summary, error) {
	if err := cfg.applyDefaultsAndValidate(); err != nil {
		return Summary{}, err
	}
	if err := cfg.require(needsRelay, testcluster.CheckRelay); err != nil {
		return Summary{}, err
	}
	if err := cfg.require(needsStrace, func() error { _, err := exec.LookPath("strace"); return err }); err != nil {
		return Summary{}, err
	}
	c, err := startCluster(ctx, &cfg)
	if c != nil {
		defer c.close()
	}
	if err != nil {
		return Summary{}, err
	}
	t := newTrial(c)
	if cfg.Crowd > 0 {
		t.crowd, err = setUpCrowd(t)
		if err != nil {
			return Summary{}, err
		}
	}
	return t.run(ctx)
}

// trial is a cluster and the clients that try it.
type trial struct {
	*cluster
	registers *registers
	counters  []*counter
	locks     *locks
	leases    *leases      // nil with the last release
	survivors *survivors   // nil with the last release, and without NATS, which brings the restores
	events    *events      // nil without NATS
	load      *load        // nil without Config.Load
	crowd     *crowd       // nil without Config.Crowd
	era       atomic.Int64 // how often older data were restored
	gap       writeGap

	order      *rand.Rand               // chooses the faults
	faults     map[string]int           // that were made, by label
	waits      map[string]time.Duration // the longest time without an acknowledged write, by label
	previous   *PreviousSummary         // nil unless some nodes keep the last release
	longestGap time.Duration            // while nodes were upgraded and downgraded
}

func newTrial(c *cluster) *trial {
	t := &trial{cluster: c, order: rand.New(rand.NewPCG(c.cfg.Seed, 1)), faults: make(map[string]int), waits: make(map[string]time.Duration)}
	think := time.Millisecond
	if len(c.cfg.asked) > 0 {
		think = 0
	}
	t.registers = newRegisters(c.cfg.Writers, think+c.cfg.extraPause(), &t.era)
	for i := range c.cfg.Writers {
		t.counters = append(t.counters, newCounter(i, c.cfg.extraPause(), &t.gap, &t.era))
	}
	t.locks = &locks{nodes: c.nodes, extraPause: c.cfg.extraPause(), era: &t.era}
	if c.cfg.Previous == "" {
		t.leases = &leases{api: newAPI(c.nodes), era: &t.era}
	}
	if t.leases != nil && c.cfg.NATS {
		t.survivors = &survivors{era: &t.era}
	}
	t.events = newEvents(c)
	t.load = newLoad(c.cfg, t.events)
	if c.cfg.PreviousNodes > 0 {
		t.previous = &PreviousSummary{}
		for _, n := range c.nodes[:c.cfg.PreviousNodes] {
			t.previous.Nodes = append(t.previous.Nodes, n.ID)
		}
	}
	c.restored = func() {
		t.era.Add(1)
		if c.whole != nil {
			c.whole.teams.Restored()
		}
		for _, counter := range t.counters {
			counter.told.Store(0)
		}
	}
	return t
}

func (t *trial) run(ctx context.Context) (Summary, error) {
	start := time.Now()
	loaded, stop := context.WithCancel(ctx)
	defer stop()
	checked := make(chan verdict, 1)
	go func() { checked <- checkRegisters(t.registers.finished, checkTime) }() // registers.close ends it
	var clients sync.WaitGroup
	for i, counter := range t.counters {
		clients.Go(func() { counter.count(loaded, t.clients(i)) })
		clients.Go(func() { counter.watch(loaded, t.clients(i+1)) })
		clients.Go(func() { t.registers.play(loaded, i, t.clients(i)) })
	}
	t.locks.start(loaded, &clients, t.cfg.Seed)
	if t.leases != nil {
		defer t.leases.api.client.CloseIdleConnections()
		t.leases.start(loaded, &clients, t.cfg.Seed)
		(&sharedLock{locks: t.locks, api: t.leases.api, servers: t.clients(0)}).start(loaded, &clients, t.cfg.Seed)
	}
	if t.survivors != nil {
		t.survivors.start(loaded, &clients, t.cluster, t.leases.api)
	}
	if t.whole != nil {
		t.whole.teams.Start(loaded, &clients)
		etcdLock{t.locks}.start(loaded, &clients)
	}
	if t.events != nil {
		consuming, done := context.WithCancel(ctx) // until the data is looked at
		var consumer sync.WaitGroup
		defer consumer.Wait()
		defer done()
		consumer.Go(func() { t.subscribe(consuming) })
		clients.Go(func() { t.events.change(loaded, t.clients(0)) })
		if t.load != nil {
			for session := range loadSessions {
				clients.Go(func() { t.load.write(loaded, session, t.clients(session)) })
			}
		}
	}
	eventually(patience, func() bool { return ctx.Err() != nil || t.clientsWork() }) // the summary names what never worked
	var err error
	if t.crowd != nil {
		t.crowd.start(loaded, &clients)
		err = t.crowd.awaitRecovery(ctx)
	}
	if err == nil {
		err = t.disturb(ctx, time.Now().Add(t.cfg.Duration))
	}
	if t.events != nil { // a short run may be over before NATS has started
		eventually(patience, func() bool { return err != nil || ctx.Err() != nil || t.events.plain.summary().Messages > 0 })
	}
	stop()
	stopped := time.Now()
	clients.Wait()
	t.registers.close()
	s := t.summarize(time.Since(start), <-checked)
	if t.crowd != nil {
		t.crowd.summarize(&s, stopped)
	}
	if err == nil && t.load != nil {
		if s.Load = t.load.finish(); s.Load.Writes == 0 {
			s.NotChecked = append(s.NotChecked, "the load, because none of its writes was acknowledged")
		}
	}
	if err == nil {
		err = t.look(context.WithoutCancel(ctx), &s)
	}
	if t.whole != nil {
		t.whole.summarize(&s, len(t.nodes))
	}
	if err != nil {
		s.NotChecked = append(s.NotChecked, "the data at the end, because the run has failed")
	}
	return s, err
}

// subscribe runs all NATS clients until ctx ends. Under a load they come late, and otherwise with the cluster's start.
func (t *trial) subscribe(ctx context.Context) {
	var clients sync.WaitGroup
	if t.load != nil {
		t.load.awaitBacklog(ctx, t.cfg.Duration)
		for share := range loadConsumers {
			clients.Go(func() { t.load.consume(ctx, share) })
		}
	}
	clients.Go(func() { t.events.subscribe(ctx) })
	t.events.consume(ctx)
	clients.Wait()
}

// clientsWork reports whether the clients have had a first write, lock and NATS message. The time of a run counts from then,
// so that a short run has something to check on a slow machine too.
func (t *trial) clientsWork() bool {
	if t.counters[0].writes.Load() == 0 || !t.locks.wereHeld() {
		return false
	}
	if t.load != nil { // faults may begin before its first NATS client
		return t.load.ledgers[0].hasWrites()
	}
	return t.events == nil || t.events.reached() > 0
}

// disturb does to the cluster what its clients must not notice, until the time is over.
func (t *trial) disturb(ctx context.Context, until time.Time) error {
	if t.cfg.Previous != "" && t.cfg.PreviousNodes == 0 {
		if err := t.upgradeAndBack(ctx); err != nil {
			return err
		}
	}
	if t.whole != nil {
		if err := t.awaitRecovery(ctx); err != nil {
			return err
		}
	}
	return t.torment(ctx, until)
}

// awaitClients waits until every node serves, and the teams and the crowd work.
func (t *trial) awaitClients(ctx context.Context) error {
	err := t.awaitRecovery(ctx)
	if err != nil || t.crowd == nil {
		return err
	}
	return t.crowd.awaitRecovery(ctx)
}

// summarize checks what the clients saw, after they have stopped.
func (t *trial) summarize(took time.Duration, v verdict) Summary {
	s := Summary{
		Took: took, Faults: t.faults, Waits: t.waits, Previous: t.previous, Gap: t.longestGap,
		Writes: t.registers.writes, Reads: t.registers.reads, Unknown: t.registers.unknown,
		Registers: v.registers, Broken: v.broken, Undecided: v.undecided, Example: v.example,
		Locks: checkHolds(t.locks.holds),
	}
	for _, counter := range t.counters {
		if counter.undone.Load() > 0 {
			s.Lost++
		}
		s.Writes, s.Reads, s.Backwards = s.Writes+counter.writes.Load(), s.Reads+counter.reads.Load(), s.Backwards+counter.backs.Load()
	}
	if missing := labelsOf(t.cfg.asked, func(f fault) bool { return t.faults[f.label()] == 0 }); len(missing) > 0 {
		s.NotChecked = append(s.NotChecked, "faults that were not made: "+strings.Join(missing, ", "))
	}
	if s.Writes == 0 {
		s.NotChecked = append(s.NotChecked, "writes, because none was acknowledged")
	}
	if s.Locks.Holds == 0 {
		s.NotChecked = append(s.NotChecked, "locks, because no client got one")
	}
	if t.survivors != nil {
		s.Survivors = &t.survivors.summary
		if t.cfg.Duration >= leasesNeed && len(t.survivors.idle) > 0 {
			s.NotChecked = append(s.NotChecked, "survivors that got no lock: "+strings.Join(t.survivors.idle, ", "))
		}
	}
	if t.leases != nil {
		s.Leases = &t.leases.summary
		if t.cfg.Duration >= leasesNeed && (s.Leases.Ended == 0 || s.Locks.HTTP == 0) {
			s.NotChecked = append(s.NotChecked, "leases and HTTP locks, because no lease ended or no client got such a lock")
		}
	}
	return s
}

// look checks the data after all nodes run again and all clients have stopped.
func (t *trial) look(ctx context.Context, s *Summary) (err error) {
	limit := 3 * patience // for the consumer, for the stream, and for the rest
	if errors.Is(s.Err(), ErrLost) || t.whole != nil && t.whole.report.Failed() {
		limit = 2 * callTime // a node whose data differ, or that has passed its memory limit, may never serve again
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for i, counter := range t.counters {
		lost, err := counter.lost(ctx, t.clients(i))
		if err != nil {
			return fmt.Errorf("%s cannot be read after the test: %w", counter.path, err)
		}
		if lost && counter.undone.Load() == 0 { // summarize has counted the others
			s.Lost++
		}
	}
	if t.events != nil {
		if err := t.events.finish(ctx, t.clients(0), s); err != nil {
			return err
		}
	}
	s.Inequality, err = t.differ(ctx)
	return err
}

// differ compares what every node has below /soak, each asked itself.
func (t *trial) differ(ctx context.Context) (string, error) {
	first := ""
	for i, n := range t.nodes {
		var have string
		err := readAtEnd(ctx, client.Config{Servers: []string{n.ZooKeeper}, Timeout: sessionTime, Dial: n.dial}, func(k *client.Client) (err error) {
			have, err = contents(ctx, k)
			return err
		})
		switch {
		case err != nil:
			return "", fmt.Errorf("%s cannot be read after the test: %w", n.ID, err)
		case i == 0:
			first = have
		case have != first:
			return fmt.Sprintf("%s and %s have different data", t.nodes[0].ID, n.ID), nil
		}
	}
	return "", nil
}
