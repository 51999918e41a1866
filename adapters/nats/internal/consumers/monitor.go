package consumers

import (
	"cmp"
	"context"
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
	checkInterval  = 30 * time.Second // from the end of one check of all streams to the start of the next
	firstInterval  = time.Second      // the same while NATS starts
	parallelChecks = 4
)

// Monitor checks all consumers at intervals, so that reading the metrics costs NATS nothing. Many goroutines may use it.
type Monitor struct {
	owners owners

	mu      sync.Mutex        // guards the fields below, which each check replaces
	streams map[int64]checked // by the ID of the stream
	metrics []sdk.Metric
	uses    []usage.Use
}

// checked holds the result of the last check of a stream.
type checked struct {
	history
	sample     sample
	totals     totals
	uses       share.Report
	full       bool      // it is the stream of an account, and takes no more consumers
	emptySince time.Time // since when no check has found a consumer; zero if the last one has
}

// Run checks the streams of an inspector until ctx ends. After NATS has started, the streams appear and elect their leaders
// one by one, so the interval begins short and grows.
func (m *Monitor) Run(ctx context.Context, in *Inspector) {
	started := time.Now()
	for sleep.For(ctx, min(max(time.Since(started)/2, firstInterval), checkInterval)) {
		streams, err := in.Streams(ctx)
		if err == nil {
			m.checkAll(ctx, in, streams)
			continue
		}
		started = time.Now()
		m.mu.Lock()
		m.metrics, m.uses = nil, nil // the other members know better
		m.mu.Unlock()
	}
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

func (m *Monitor) checkAll(ctx context.Context, in *Inspector, streams []Stream) {
	results := make([]checked, len(streams))
	var checking errgroup.Group
	checking.SetLimit(parallelChecks)
	for i, s := range streams {
		checking.Go(func() error {
			results[i] = m.check(ctx, in, s)
			return nil
		})
	}
	_ = checking.Wait() // no check returns an error
	byID, sum, uses := map[int64]checked{}, totals{}, share.Report{}
	for i, result := range results {
		byID[streams[i].ID] = result
		for user, use := range result.uses {
			uses.Add(share.Owner{User: user}, int(use.Amount), int(use.Limit))
		}
		for account, t := range result.totals {
			sum.add(account, t)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.streams, m.metrics, m.uses = byID, sum.metrics(), uses.Uses(usage.NATSConsumers)
}

// check returns the state of a stream's consumers. It repeats the last one if they cannot be read, as during an election.
func (m *Monitor) check(ctx context.Context, in *Inspector, s Stream) checked {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	last := m.last(s.ID)
	now, err := in.read(ctx, s)
	if err != nil {
		return last
	}
	if len(now.consumers) == 0 {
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
	next.totals.add(s.Account, total{limitUsed: fraction(uint64(now.stream.State.Consumers), in.maxConsumers(now.stream))})
	for _, c := range now.consumers {
		owner := s.Account
		if s.ID == 0 {
			owner = m.owners.find(declared[c.Name])
		}
		t := totalOf(next.consumers[c.Name].state, unfinished(c))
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

// maxConsumers returns how many consumers a stream takes from anybody, or no positive number if that is unknown.
func (in *Inspector) maxConsumers(stream *jetstream.StreamInfo) int64 {
	if stream.Config.MaxConsumers <= 0 && in.Names != nil {
		return openConsumers
	}
	return int64(stream.Config.MaxConsumers)
}
