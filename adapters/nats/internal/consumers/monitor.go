package consumers

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

const (
	checkInterval  = 30 * time.Second // from the end of one check of all streams to the start of the next
	parallelChecks = 4
)

// Monitor checks all consumers at intervals, so that reading the metrics costs NATS nothing. Many goroutines may use it.
type Monitor struct {
	owners owners

	mu      sync.Mutex        // guards the fields below, which each check replaces
	streams map[int64]checked // by the ID of the stream
	metrics []sdk.Metric
}

// checked holds the result of the last check of a stream.
type checked struct {
	history
	totals totals
}

// Run checks the streams of an inspector until ctx ends.
func (m *Monitor) Run(ctx context.Context, in *Inspector) {
	for sleep.For(ctx, checkInterval) {
		streams, err := in.Streams(ctx)
		if err == nil {
			m.checkAll(ctx, in, streams)
			continue
		}
		m.mu.Lock()
		m.metrics = nil // the other members know better
		m.mu.Unlock()
	}
}

// Metrics returns the results of the last check. The caller must not change them.
func (m *Monitor) Metrics() []sdk.Metric {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.metrics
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
	byID, sum := map[int64]checked{}, totals{}
	for i, result := range results {
		byID[streams[i].ID] = result
		for account, t := range result.totals {
			sum.add(account, t)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.streams, m.metrics = byID, sum.metrics()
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
		return checked{}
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
	next := checked{last.next(time.Now(), now.stream, subjects, now.consumers), totals{}}
	next.totals.add(s.Account, total{limitUsed: share(uint64(now.stream.State.Consumers), in.maxConsumers(now.stream))})
	for _, c := range now.consumers {
		owner := s.Account
		if s.ID == 0 {
			owner = m.owners.find(declared[c.Name])
		}
		next.totals.add(owner, totalOf(next.consumers[c.Name].state, unfinished(c)))
	}
	return next
}

// maxConsumers returns how many consumers a stream may have, or no positive number if that is unknown.
func (in *Inspector) maxConsumers(stream *jetstream.StreamInfo) int64 {
	if stream.Config.MaxConsumers <= 0 && in.Names != nil {
		return server.JSDefaultMaxConsumersPerStream
	}
	return int64(stream.Config.MaxConsumers)
}
