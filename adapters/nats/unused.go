package nats

import (
	"context"
	"runtime/debug"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// JetStream stops when it has no consumers, and its files are deleted. That restarts the embedded server, and so disconnects
// all clients. So it happens soon only after durable consumers, whose programs have probably moved to subscriptions.

const (
	// longStopDelay replaces cluster.StopDelay for programs that come and go: those without durable consumers, and those that
	// delete theirs at each end.
	longStopDelay = 24 * time.Hour
	maxQuickStops = 3 // of one process

	useInterval = time.Second // between two looks at the consumers
)

// jetStreamUse holds what the adapter knows of the use of JetStream across the restarts of the embedded server. One
// goroutine at a time uses it.
type jetStreamUse struct {
	onRequest bool // JetStream was off, and has had no durable consumer since
	stops     int
}

// useMeter implements cluster.Usage for one run of the embedded server.
type useMeter struct {
	*Frontend
	broker *broker
	busy   time.Time // when JetStream was last found in use
}

// untilUnused returns a context that ends with [cluster.ErrUnused] when JetStream should stop.
func (f *Frontend) untilUnused(ctx context.Context, member *cluster.Member, b *broker) (_ context.Context, stop func()) {
	if f.activator == nil || !f.settings.mayRest() {
		return ctx, func() {}
	}
	m := &useMeter{Frontend: f, broker: b, busy: time.Now()}
	ctx, cancel := context.WithCancelCause(ctx)
	var measuring sync.WaitGroup
	measuring.Go(func() {
		if b.cluster != nil {
			cancel(member.AwaitStop(ctx, b.cluster, m))
			return
		}
		for sleep.For(ctx, useInterval) {
			if m.IsOver(ctx, m.Use()) {
				cancel(cluster.ErrUnused)
			}
		}
	})
	return ctx, func() { cancel(nil); measuring.Wait() }
}

// mayRest reports whether JetStream is off while no client uses it.
func (s Settings) mayRest() bool { return s.Rest && s.KV == "" }

// Use implements cluster.Usage.
func (m *useMeter) Use() cluster.Use {
	use, ns := &m.jetStreamUse, m.broker.server.NATS
	state, err := ns.Jsz(nil)
	if _, filling := m.streamState(); err != nil || state.Disabled || state.Consumers > 0 || filling {
		m.busy = time.Now()
	}
	if err == nil && state.Consumers > 0 && use.onRequest {
		use.onRequest = !hasDurable(ns)
	}
	return cluster.Use{Unused: min(time.Since(m.busy), time.Since(*m.activator.lastUse.Load())), Durable: !use.onRequest}
}

// hasDurable reports whether a server has a copy of a durable consumer.
func hasDurable(ns *server.Server) bool {
	state, err := ns.Jsz(&server.JSzOptions{Accounts: true, Streams: true, Consumer: true, Config: true})
	if err != nil {
		return false
	}
	for _, account := range state.AccountDetails {
		for i := range account.Streams {
			for _, consumer := range account.Streams[i].Consumer {
				if consumer.Config != nil && consumer.Config.Durable != "" {
					return true
				}
			}
		}
	}
	return false
}

// IsOver implements cluster.Usage. Saved consumers count too, because they may be waiting for their stream.
func (m *useMeter) IsOver(ctx context.Context, all cluster.Use) bool {
	delay := longStopDelay
	if all.Durable && m.jetStreamUse.stops < maxQuickStops {
		delay = cluster.StopDelay
	}
	if all.Unused < delay {
		return false
	}
	shared, ofAccounts, err := m.savedConsumers(ctx, m.broker)
	if err != nil || shared || ofAccounts {
		m.busy = time.Now()
		return false
	}
	return true
}

// returnToRest follows a stop of the embedded server for [cluster.ErrUnused]. A server that keeps its files starts with
// JetStream again.
func (f *Frontend) returnToRest() {
	f.jetStreamUse.stops++
	f.activator.reset()
	f.resting.Store(false)
	if err := cluster.RemoveUnused(f.settings.StoreDir); err != nil {
		f.log.Warn("the files of JetStream cannot be deleted", "error", err)
	}
	debug.FreeOSMemory()
}
