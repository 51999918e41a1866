package coretest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/coretest/ciphertest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/unread"
	"github.com/grove-coordination/grove/sdk"
)

// The events that a run of many seeds must have had.
const (
	handledChanges   = "changes that subscribers have handled"
	repeatedChanges  = "changes that were delivered again"
	lateProcesses    = "processes that have learned of a takeover"
	gapsOfLosses     = "gaps for lost changes"
	backlogsOnDisk   = "members with files of unread changes"
	fetchingMembers  = "members that have lacked unread changes"
	damagedBacklogs  = "damaged files of unread changes"
	runsWithoutGaps  = "runs in which no change may be lost"
	returnedPages    = "pages that were given back"
	killedSubscriber = "processes that have died with a page"
)

var subscriptionEvents = []string{
	handledChanges, repeatedChanges, lateProcesses, gapsOfLosses, backlogsOnDisk, fetchingMembers, damagedBacklogs, runsWithoutGaps,
	returnedPages, killedSubscriber,
}

// Under all faults, no change is lost without a gap, no confirmed change returns, a process learns of a takeover, and a
// subscriber that has missed nothing gets no gap. The change log is short, so this test cannot share the runs of
// TestSimulation, whose checks read the whole change log.
func TestSimulationOfSubscribers(t *testing.T) {
	usual := debug.SetGCPercent(300) // as in TestSimulation
	var sum totals
	t.Cleanup(func() {
		debug.SetGCPercent(usual)
		for _, name := range subscriptionEvents {
			t.Logf("%s: %d", name, sum.counts[name])
			if sum.counts[name] == 0 && *seeds >= enoughSeeds {
				t.Errorf("never happened in %d seeds: %s", *seeds, name)
			}
		}
	})
	for seed := *first; seed < *first+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { runSubscribers(t, seed, &sum) })
		})
	}
}

// subscriberRun is one run with subscribers. It runs on the virtual time of testing/synctest.
type subscriberRun struct {
	cluster   *Cluster
	violated  func(error)
	counts    *totals
	publisher *publisher
	mayLose   atomic.Bool // the members may drop unread changes, or a majority has lacked some
	calm      atomic.Bool // the faults are over, so all processes work as they should
}

func (r *subscriberRun) violates(format string, args ...any) { r.violated(fmt.Errorf(format, args...)) }

func runSubscribers(t *testing.T, seed uint64, counts *totals) {
	voters, overflows := votersBySeed[seed%uint64(len(votersBySeed))], seed%4 == 0
	c := Open(t, seed, voters, brief, func(cfg *core.Config) {
		cfg.Feed = feed.Limits{Bytes: 8 << 10}
		cfg.FeedDiskBytes = 64 << 10
		if overflows {
			cfg.UnreadBytes = 1 << 10
		}
		if seed%3 == 0 {
			cfg.Cipher = ciphertest.Keys{"key-of-" + cfg.ID}
		}
	})
	defer c.Close()
	s := &script{Cluster: c, t: t, rand: rand.New(rand.NewPCG(seed, 2)), voters: c.Running(), began: time.Now()}
	r := &subscriberRun{cluster: c, counts: counts, violated: func(err error) { t.Errorf("after %v: %v", time.Since(s.began), err) }}
	defer func() {
		if t.Failed() {
			t.Logf("%d voters; faults:\n%s", voters, strings.Join(s.played, "\n"))
		}
	}()
	r.mayLose.Store(overflows)
	s.lock = &lock{violated: r.violated, holders: make(map[int]holder)}
	s.moreFaults = []fault{
		{"damage unread changes", 6, 3, true, r.damageBacklog},
		{"delay what it sends", 20, 3, false, (*script).delaySent},
	}
	s.awaitReady = func() { r.awaitReady(s) }
	c.ledger.report(r.violated)
	c.latency.Store(int64(s.between(100*time.Microsecond, time.Millisecond)))
	s.spread(seed)
	must(t, c.Serve(t.Context()), Prepare(t.Context(), c, 0))

	r.work(s)
	if c.Said("members have different data: 'grove manual cluster' says what to do") > 0 {
		r.violated(errors.New("the digests of the data differ"))
	}
	if !r.mayLose.Load() {
		counts.add(runsWithoutGaps, 1)
	}
}

// work plays faults beside a publisher and its subscribers, and then waits until the subscribers have caught up.
func (r *subscriberRun) work(s *script) {
	ctx := s.t.Context()
	s.mustDo(create(counterPath), create(eventsRoot), create(hotPath), create(warmPath), create(rarePath))
	r.publisher = &publisher{cluster: r.cluster, rand: rand.New(rand.NewPCG(s.seed, 3))}
	subscriptions := []*subscription{
		{name: "steady", path: eventsRoot, processes: 1},
		{name: "idle", path: rarePath, processes: 1},
		{name: "stopped", path: eventsRoot, processes: 1, stopped: true},
		{name: "restarting", path: warmPath, processes: 1, dies: true},
		{name: "standby", path: hotPath, processes: 3, dies: true, stalls: true},
		{name: "pool", path: warmPath, processes: 3, dies: true, stalls: true, pool: true},
	}
	var processes []*subscriber
	for _, sub := range subscriptions {
		sub.create(s, r)
		for range sub.processes {
			processes = append(processes, &subscriber{subscription: sub, rand: rand.New(rand.NewPCG(s.seed, uint64(500+len(processes))))})
		}
	}
	defer runAll(ctx, processes)()
	defer runAll(ctx, []*backlogMonitor{{r}})()
	stopPublisher := runAll(ctx, []*publisher{r.publisher})
	defer stopPublisher()
	defer s.Heal() // if the script has failed
	for range 25 { // until the change log has dropped its first files
		if time.Sleep(100 * time.Millisecond); len(r.lacking()) > 0 {
			s.t.Fatalf("a healthy member drops unread changes: %v", r.lacking())
		}
	}
	s.run()
	s.run() // a takeover alone takes as long as a run of the script
	s.awaitReady()
	stopPublisher()
	for _, i := range s.Running() {
		r.counts.add(backlogsOnDisk, min(len(backlogFiles(s, i)), 1))
	}

	r.calm.Store(true)
	end := time.Now().Add(time.Minute)
	for _, sub := range subscriptions {
		for sub.outstanding() != nil && time.Now().Before(end) {
			time.Sleep(100 * time.Millisecond)
		}
		if err := sub.outstanding(); err != nil {
			r.violated(err)
		}
	}
	time.Sleep(2 * time.Second) // the members compare their digests
}

// awaitReady waits as an operator does before the next member may go: until all members serve and have the unread changes.
func (r *subscriberRun) awaitReady(s *script) {
	if err := s.Serve(s.t.Context()); err != nil {
		s.t.Fatalf("the cluster has stopped: %v", err)
	}
	for end := time.Now().Add(time.Minute); len(r.lacking()) > 0; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("a member does not fetch the unread changes: %v", r.lacking())
		}
	}
}

// lacking returns the names of the running members that lack unread changes.
func (r *subscriberRun) lacking() (names []string) {
	for i := range r.cluster.Size() {
		if n := r.cluster.Node(i); n != nil && !n.HasUnreadChanges() {
			names = append(names, r.cluster.Name(i))
		}
	}
	return names
}

// backlogMonitor notes whether a majority has lacked unread changes. That majority need not wait for the other members.
type backlogMonitor struct{ *subscriberRun }

func (m *backlogMonitor) run(ctx context.Context) {
	for before := []string(nil); ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		now := m.lacking()
		if 2*len(now) > len(m.cluster.Running()) {
			m.mayLose.Store(true)
		}
		for _, name := range now {
			if !slices.Contains(before, name) {
				m.counts.add(fetchingMembers, 1)
			}
		}
		before = now
	}
}

func backlogFiles(s *script, i int) []string {
	names, _ := filepath.Glob(filepath.Join(s.seat(i).dir, unread.Folder, "*-*")) // the pattern is right
	return names
}

// damageBacklog changes a bit in a file of unread changes, and waits until a scrub has read that file.
func (r *subscriberRun) damageBacklog(s *script, i int) {
	if names := backlogFiles(s, i); len(names) > 0 {
		name := names[s.rand.IntN(len(names))]
		if info, err := os.Stat(name); err == nil && info.Size() > 0 { // the member may have renamed it
			s.flipBit(name, s.rand.IntN(int(info.Size())), 1)
			r.counts.add(damagedBacklogs, 1)
			time.Sleep(2 * scrubInterval)
		}
	}
}

// delaySent lets the record of a request enter the log behind that of its repetition at another member.
func (s *script) delaySent(i int) {
	s.separate(func(from, to string) { s.Delay(from, to, 150*time.Millisecond) }, i)
}

// The nodes of the publisher.
const (
	counterPath = "/counter" // its version counts the transactions, and its data fills the change log
	eventsRoot  = "/events"
	hotPath     = eventsRoot + "/hot"
	warmPath    = eventsRoot + "/warm"
	rarePath    = eventsRoot + "/rare"
)

// publisher writes numbered changes. Each transaction is conditional, and is repeated until it is committed. So the
// publisher knows all changes and their order without the change log.
type publisher struct {
	cluster *Cluster
	rand    *rand.Rand
	conn    *connection // nil while there is none

	mu        sync.Mutex // guards all below
	paths     []string   // of the changes that were sent, by their numbers
	committed int        // how many of them are known to be committed
}

// sent returns the paths of the changes that may be committed, and how many of them surely are.
func (p *publisher) sent() (paths []string, committed int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.paths, p.committed
}

func (p *publisher) run(ctx context.Context) {
	defer p.hangUp()
	for version := int32(0); ctx.Err() == nil; version++ {
		transaction := p.draw(version)
		for !p.commit(ctx, transaction, version) {
			if ctx.Err() != nil {
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
		p.mu.Lock()
		p.committed = len(p.paths)
		p.mu.Unlock()
		time.Sleep(upTo(p.rand, 60*time.Millisecond))
	}
}

// draw returns a transaction with up to three numbered changes, for a version of the counter.
func (p *publisher) draw(version int32) sdk.Op {
	p.mu.Lock()
	defer p.mu.Unlock()
	var ops []sdk.Op
	for range p.rand.IntN(4) {
		path := []string{hotPath, hotPath, warmPath}[p.rand.IntN(3)]
		if p.rand.IntN(100) == 0 {
			path = rarePath
		}
		ops = append(ops, set(path, fmt.Sprintf("%-400d", len(p.paths))))
		p.paths = append(p.paths, path)
	}
	count := sdk.Op{Kind: sdk.OpSetData, Path: counterPath, Data: make([]byte, 1<<10), Version: version}
	return sdk.Op{Kind: sdk.OpMulti, Ops: slices.Insert(ops, p.rand.IntN(len(ops)+1), count)}
}

// commit sends a transaction, and reports whether this attempt or an earlier one has raised the counter above a version.
func (p *publisher) commit(ctx context.Context, transaction sdk.Op, version int32) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if p.conn == nil {
		p.conn, _ = p.cluster.connect(ctx, p.rand.IntN(p.cluster.Size()), sdk.Login{Timeout: timeout})
	}
	if p.conn == nil {
		return false
	}
	replies := exchange(ctx, p.conn, []sdk.Op{transaction, {Kind: sdk.OpExists, Path: counterPath}})
	if len(replies) < 2 || replies[1].Code != sdk.OK {
		p.hangUp()
		return false
	}
	return replies[1].Result.Stat.Version > version
}

func (p *publisher) hangUp() {
	if p.conn != nil {
		_ = p.conn.Close() // never fails
		p.conn = nil
	}
}
