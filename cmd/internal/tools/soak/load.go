package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	loadSessions  = 48
	loadDepth     = 16 // the writes that a session has in flight
	loadConsumers = 3  // each gets the changes of its share of the sessions
	loadRoot      = "/soak/load"

	// maxBacklog is how many writes a consumer may be behind until its writers wait. Without this limit a long run would
	// fill the stream, which then drops messages that no consumer has read.
	maxBacklog = 200_000

	maxLateness = 15 * time.Second // how long the load runs at most before the first NATS client
)

// LoadSummary says what the consumers have received of the full write load.
type LoadSummary struct {
	Writes  int64  // acknowledged
	Missed  int64  // of them without their message, and in no gap that the consumer was told of
	InGaps  int64  // of them in such a gap
	Gaps    int64  // that a consumer was told of
	Example string // describes a missed write

	Late    int64         // of the writes, those before the first NATS client
	Ordered *OrderSummary `json:",omitempty"` // nil if all consumers were durable
}

// load writes as fast as the cluster allows, while NATS consumers must receive every acknowledged write.
type load struct {
	events  *events // opens the stream
	ledgers [loadConsumers]*ledger
	late    atomic.Int64 // the writes before the first NATS client

	// The last consumer is an ordered one, unless this is nil. That consumer relies on the sequence numbers, which only a
	// cluster of three keeps when a node loses its data.
	ordered *rising
}

// newLoad returns nil unless the configuration asks for a load.
func newLoad(cfg *Config, e *events) *load {
	if !cfg.Load {
		return nil
	}
	l := &load{events: e}
	if cfg.Nodes >= 3 {
		l.ordered = new(rising)
	}
	for i := range l.ledgers {
		l.ledgers[i] = newLedger()
	}
	return l
}

// write keeps loadDepth writes of one session in flight until ctx ends.
func (l *load) write(ctx context.Context, session int, servers client.Config) {
	link := &link{servers: servers}
	defer link.close()
	share := session % loadConsumers
	for ctx.Err() == nil {
		k, err := link.client(ctx)
		if err != nil {
			continue
		}
		errs := make([]error, loadDepth)
		var writers sync.WaitGroup
		for i := range errs {
			writers.Go(func() {
				errs[i] = writeNode(ctx, k, fmt.Sprintf("%s/%d/%d-%d", loadRoot, share, session, i), l.ledgers[share])
			})
		}
		writers.Wait()
		link.check(errors.Join(errs...))
	}
}

// writeNode changes a node again and again, until ctx or the session ends.
func writeNode(ctx context.Context, k *client.Client, path string, ledger *ledger) error {
	data := make([]byte, 100)
	for ctx.Err() == nil {
		if ledger.backlog() > maxBacklog {
			sleep.For(ctx, 100*time.Millisecond)
			continue
		}
		call, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTime)
		stat, err := k.Set(call, path, data, sdk.AnyVersion)
		cancel()
		if err == nil {
			ledger.acknowledged(stat.Mzxid, write{path, int64(stat.Version)})
			continue
		}
		if errors.Is(err, sdk.CodeNoNode) {
			err = makeNode(ctx, k, path)
		}
		select {
		case <-k.Done():
			return err
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}

// awaitBacklog waits until the consumers have a backlog, so that the first NATS client comes late.
func (l *load) awaitBacklog(ctx context.Context, duration time.Duration) {
	eventually(patience, func() bool { return ctx.Err() != nil || l.ledgers[0].hasWrites() })
	sleep.For(ctx, min(duration/10, maxLateness))
	for _, ledger := range l.ledgers {
		l.late.Add(int64(ledger.backlog()))
	}
}

// consume runs the consumer of a share until ctx ends. When its server fails, it continues at another one.
func (l *load) consume(ctx context.Context, share int) {
	for next := uint64(1); ctx.Err() == nil; sleep.For(ctx, 100*time.Millisecond) {
		if l.ordered != nil && share == loadConsumers-1 {
			next = l.consumeOrdered(ctx, share, next)
		} else {
			_ = l.consumeOnce(ctx, share) // the durable consumer keeps its place
		}
	}
}

func filtersOf(share int) []string {
	return []string{fmt.Sprintf("grove.changed.soak.load.%d.*", share), "grove.gap"}
}

// consumeOrdered reads from a sequence number on until its client library gives up, and returns the number that comes next.
func (l *load) consumeOrdered(ctx context.Context, share int, next uint64) uint64 {
	conn, stream, err := l.events.open(ctx)
	if err != nil {
		return next
	}
	defer conn.Close()
	request, done := context.WithTimeout(ctx, callTime)
	defer done()
	consumer, err := stream.OrderedConsumer(request, jetstream.OrderedConsumerConfig{
		FilterSubjects: filtersOf(share), DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: next,
	})
	if err != nil {
		return next
	}
	messages, err := consumer.Messages(jetstream.PullExpiry(2*time.Second), jetstream.PullHeartbeat(time.Second))
	if err != nil {
		return next
	}
	defer messages.Stop()
	defer context.AfterFunc(ctx, messages.Stop)()
	for {
		msg, err := messages.Next()
		if err != nil {
			return next
		}
		if about, err := msg.Metadata(); err == nil {
			next = about.Sequence.Stream + 1
		}
		l.ordered.see(msg.Headers())
		l.ledgers[share].see(msg.Headers())
	}
}

func (l *load) consumeOnce(ctx context.Context, share int) error {
	conn, consumer, err := l.events.openDurable(ctx, jetstream.ConsumerConfig{
		Durable: fmt.Sprint("soak-load-", share), FilterSubjects: filtersOf(share),
		AckPolicy: jetstream.AckExplicitPolicy, AckWait: 5 * time.Second, MaxAckPending: 10_000,
	})
	if err != nil {
		return err
	}
	defer conn.Close()
	for ctx.Err() == nil {
		batch, err := consumer.Fetch(2000, jetstream.FetchMaxWait(time.Second))
		if err != nil {
			return err
		}
		idle := true
		for msg := range batch.Messages() {
			idle = false
			l.ledgers[share].see(msg.Headers())
			_ = msg.Ack() // without it the message comes again
		}
		if err := batch.Error(); err != nil && !errors.Is(err, nats.ErrTimeout) {
			return err
		}
		if idle && isGone(ctx, consumer) {
			return jetstream.ErrConsumerNotFound
		}
	}
	return nil
}

// finish waits for as long as the consumers catch up, and returns what they have received. The writers have stopped.
func (l *load) finish() *LoadSummary {
	var sum LoadSummary
	for _, ledger := range l.ledgers {
		for left := ledger.backlog(); left > 0 && eventually(patience, func() bool { return ledger.backlog() < left }); {
			left = ledger.backlog()
		}
	}
	for _, ledger := range l.ledgers {
		s := ledger.summary()
		sum = LoadSummary{
			Writes: sum.Writes + s.Writes, Missed: sum.Missed + s.Missed, InGaps: sum.InGaps + s.InGaps, Gaps: max(sum.Gaps, s.Gaps),
			Example: cmp.Or(sum.Example, s.Example),
		}
	}
	if sum.Late = l.late.Load(); l.ordered != nil {
		sum.Ordered = l.ordered.summary()
	}
	return &sum
}
