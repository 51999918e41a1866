package consumers

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/adapters/internal/share"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

const (
	checkInterval   = 30 * time.Second // from the end of one check of all streams to the start of the next
	firstInterval   = time.Second      // the same while NATS starts
	serversInterval = 2 * time.Second  // between two looks at which servers are connected
	parallelChecks  = 4
)

// Monitor checks all subscriptions and consumers at intervals, so that reading the metrics costs nothing. Many goroutines
// may use it.
type Monitor struct {
	owners owners

	mu            sync.Mutex        // guards the fields below, which each check replaces
	streams       map[int64]checked // by the ID of the stream
	current       []checked         // the same; nil while this member cannot reach the streams
	subscriptions totals
	metrics       []sdk.Metric
	uses          []usage.Use
}

// checked holds the result of the last check of a stream.
type checked struct {
	history
	at         time.Time
	owners     map[string]string // of all consumers, by their names; "" for an unknown owner
	silent     []string          // the consumers that have not answered
	lacks      map[string]lack   // by the name of the server
	sample     sample
	totals     totals
	uses       share.Report
	full       bool      // it is the stream of an account, and takes no more consumers
	emptySince time.Time // since when no check has found a consumer; zero if the last one has
}

// intervalAfter returns the time until the next check. It begins short and grows.
func intervalAfter(started time.Time) time.Duration {
	return min(max(time.Since(started)/2, firstInterval), checkInterval)
}

// Run checks the streams of an inspector until ctx ends. The streams elect their leaders one by one after NATS has started,
// and after a server has come or gone. So the interval is short again then, and whenever the faults change.
func (m *Monitor) Run(ctx context.Context, in *Inspector) {
	var servers []string
	faults := faultsOf(nil)
	for started := time.Now(); ; {
		connected := in.awaitOtherServers(ctx, servers, intervalAfter(started))
		if ctx.Err() != nil {
			return
		}
		if !slices.Equal(connected, servers) {
			servers = connected
			started = time.Now()
		}
		streams, err := in.Streams(ctx)
		if err != nil {
			started = time.Now()
			m.update(func() { m.current, m.uses = nil, nil }) // the other members know better
			continue
		}
		if now := faultsOf(m.checkAll(ctx, in, streams, servers)); now != faults {
			faults = now
			started = time.Now()
		}
	}
}

// awaitOtherServers returns the sorted servers when they differ from the known ones, or after a timeout.
func (in *Inspector) awaitOtherServers(ctx context.Context, known []string, timeout time.Duration) []string {
	for end := time.Now().Add(timeout); sleep.For(ctx, min(time.Until(end), serversInterval)); {
		var now []string
		if in.Servers != nil {
			now = slices.Sorted(slices.Values(in.Servers(ctx)))
		}
		if !slices.Equal(now, known) || !time.Now().Before(end) {
			return now
		}
	}
	return known
}

// update changes the results, and derives the metrics from them.
func (m *Monitor) update(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
	sum := totals{}
	sum.addAll(m.subscriptions)
	for _, result := range m.current {
		sum.addAll(result.totals)
	}
	m.metrics = append(sum.metrics(), faultMetrics(m.current)...)
}

// Metrics returns the results of the last check. The caller must not change them.
func (m *Monitor) Metrics() []sdk.Metric {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.metrics
}

// Uses returns each user's consumers in its fullest stream, as of the last check. The caller must not change them.
func (m *Monitor) Uses() []usage.Use {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.uses
}

// SetAccounts takes the names of all accounts, among which the monitor finds the owners of the shared stream's consumers.
func (m *Monitor) SetAccounts(names []string) { m.owners.setAccounts(names) }

func (m *Monitor) last(stream int64) checked {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.streams[stream]
}

func (m *Monitor) checkAll(ctx context.Context, in *Inspector, streams []Stream, servers []string) []checked {
	results := make([]checked, len(streams))
	var checking errgroup.Group
	checking.SetLimit(parallelChecks)
	for i, s := range streams {
		checking.Go(func() error {
			results[i] = m.check(ctx, in, s, servers)
			return nil
		})
	}
	_ = checking.Wait() // no check returns an error
	byID, uses := map[int64]checked{}, share.Report{}
	for i, result := range results {
		byID[streams[i].ID] = result
		for user, use := range result.uses {
			uses.Add(share.Owner{User: user}, int(use.Amount), int(use.Limit))
		}
	}
	m.update(func() {
		m.streams, m.current = byID, results
		m.uses = uses.Uses(usage.NATSConsumers)
	})
	return results
}

// check returns the state of a stream's consumers. If the stream does not answer, those of the last check are silent.
func (m *Monitor) check(ctx context.Context, in *Inspector, s Stream, servers []string) checked {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	last := m.last(s.ID)
	now, err := in.read(ctx, s)
	if err != nil {
		next := last
		next.totals = totals{}
		next.addSilent(slices.Sorted(maps.Keys(last.owners)))
		return next
	}
	if len(now.consumers)+len(now.silent) == 0 {
		return checked{emptySince: cmp.Or(last.emptySince, time.Now())}
	}
	var subjects float64
	if in.Names != nil {
		subjects = publisher.SubjectUsage(ctx, s.JetStream.Conn())
	}
	var declared map[string]declaration
	if s.ID == 0 && in.Names != nil {
		declared = m.owners.declarations(ctx, in.Names, now.consumers)
		m.owners.resolve(ctx, declared)
	}
	next := checked{history: last.next(time.Now(), now.stream, subjects, now.consumers), totals: totals{}}
	next.lacks = lacksOf(now, servers, last.lacks)
	next.at = time.Now()
	next.owners = map[string]string{}
	for _, name := range now.silent {
		next.owners[name] = cmp.Or(s.Account, last.owners[name])
	}
	next.addSilent(now.silent)
	next.totals.add(s.Account, total{limitUsed: fraction(uint64(now.stream.State.Consumers), in.maxConsumers(now.stream))})
	for _, c := range now.consumers {
		owner := s.Account
		if s.ID == 0 {
			owner = m.owners.find(declared[c.Name])
		}
		next.owners[c.Name] = owner
		t := totalOf(next.consumers[c.Name].state, unfinished(c))
		t.inJetStream = 1
		if !missedAt(ctx, in.Prefix, now.source, c).IsZero() {
			t.count(missedChanges)
		}
		next.totals.add(owner, t)
	}
	if in.Quota != nil {
		held := m.holdingsOf(in, s, now, declared)
		next.uses = held.report()
		next.full = held.warnIfFull(in.Log, s, last.full)
		in.removeIdle(ctx, s, held.idle(next.history))
	}
	next.sample = in.sampleStream(ctx, s, now, last.sample)
	next.totals.add(s.Account, total{unwanted: next.sample.unwanted})
	return next
}

// addSilent notes the consumers that do not answer.
func (c *checked) addSilent(names []string) {
	c.silent = names
	for _, name := range names {
		t := totalOf(noAnswer, 0)
		t.inJetStream = 1
		c.totals.add(c.owners[name], t)
	}
}

// maxConsumers returns how many consumers a stream takes from anybody, or no positive number if that is unknown.
func (in *Inspector) maxConsumers(stream *jetstream.StreamInfo) int64 {
	if stream.Config.MaxConsumers <= 0 && in.Names != nil {
		return openConsumers
	}
	return int64(stream.Config.MaxConsumers)
}
