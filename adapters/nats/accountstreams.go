package nats

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/micro"

	"github.com/grove-coordination/grove/adapters/nats/internal/accountstreams"
	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/queue"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// This file connects the streams of accounts, and the findings about consumers, to the other parts.

// catchUpTimeout is how long a member that returns to its NATS cluster waits for the streams that were added meanwhile.
// Without them, its server needs a repair and one more restart.
const catchUpTimeout = 3 * time.Second

const defaultAccountMaxBytes = 64 << 20

// listStreamIDs returns the IDs of the accounts' streams. It first waits a moment for the member to serve.
func (f *Frontend) listStreamIDs(ctx context.Context) (ids []int64) {
	host := f.whole
	waiting, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	all, err := host.AwaitStreams(waiting, 0)
	if err == nil || errors.Is(err, sdk.ErrNotServing) {
		for status, _ := host.Status(ctx); !status.Serving && waiting.Err() == nil; status, _ = host.Status(ctx) {
			sleep.For(waiting, jsapi.MinRetryDelay)
		}
		all, _ = host.AwaitStreams(ctx, 0) // after an error, the server knows those on its disk
	}
	for _, s := range all.List {
		ids = append(ids, s.ID)
	}
	return ids
}

// startAccountStreams starts to keep the streams of accounts, if the embedded server has JetStream. The context that it
// returns ends when a standalone server has failed to store them for too long.
func (f *Frontend) startAccountStreams(ctx context.Context, b *broker) (watched context.Context, stop func()) {
	if f.activator == nil {
		return ctx, func() {}
	}
	s := f.settings
	c := accountstreams.Config{
		Host: f.whole, Server: b.server, Cluster: b.cluster, Outages: f.outages, Stream: s.streamSpec(true), Disk: s.disk(),
		FaultTimeout: 2 * f.healthTimeout, Hub: f.hub, Fence: f.fence, Shared: b.js, Durables: f.durables(b), Log: f.log,
		// Only the changes of ACLs and the snapshots tell the publisher which values it must erase.
		Publisher: publisher.Config{
			Filter: f.filter.With(sdk.ACLChanged), Snapshots: true, Format: s.format(message.ShowAll), ProgressInterval: f.progressInterval / 5,
		},
	}
	c.WasCut, c.SubjectBytes = f.store.WasCut, s.Memory/allAccountsSubjectShare
	c.Publisher.Subjects = publisher.NewSubjectBudget(s.Memory / accountSubjectShare)
	c.Disk.MaxBytes = min(s.MaxBytes, cmp.Or(s.AccountMaxBytes, defaultAccountMaxBytes))
	watched, cancel := context.WithCancelCause(ctx)
	stopKeeper := f.accountStreams.Start(watched, c)
	var running sync.WaitGroup
	running.Go(func() { f.keepCheckingDebts(watched, b) })
	running.Go(func() {
		select {
		case <-f.activator.released.wait(): // the declarations wait until their consumers exist
			f.consumers.Names.Run(watched, b.js)
		case <-watched.Done():
		}
	})
	running.Go(func() { f.noteOwedGapsOfAccounts(watched, b) })
	if b.cluster == nil { // package cluster watches the others
		running.Go(func() { cancel(f.awaitStalledAccount(watched, b)) })
	}
	return watched, func() { cancel(nil); stopKeeper(); running.Wait() }
}

// awaitStalledAccount returns embedded.ErrStalled when only a restart lets the server store an account's changes again.
func (f *Frontend) awaitStalledAccount(ctx context.Context, b *broker) error {
	for stall := f.stallDetector(); sleep.For(ctx, time.Second); {
		var err error
		if _, unwell := f.accountStreams.Health(); len(unwell) > 0 {
			err = b.server.StoreError()
		}
		if stall.Stalled(err != nil, time.Now()) {
			return errors.Join(embedded.ErrStalled, err)
		}
	}
	return nil
}

// noteOwedGapsOfAccounts calls noteOwedGap for each stream of an account, until it succeeds or ctx ends.
func (f *Frontend) noteOwedGapsOfAccounts(ctx context.Context, b *broker) {
	for _, account := range b.server.StreamAccounts().All() {
		for f.noteOwedGap(ctx, account.Name, account.JetStream) != nil && !account.JetStream.Conn().IsClosed() {
			if !sleep.For(ctx, jsapi.MaxRetryDelay) {
				return
			}
		}
	}
}

// newInspector returns what looks at the consumers, or nil without JetStream.
func (f *Frontend) newInspector() *consumers.Inspector {
	s := f.settings
	if !s.JetStream {
		return nil
	}
	in := &consumers.Inspector{
		Name: s.Stream, Prefix: s.Subject, Filter: f.filter, Host: f.whole, Streams: f.allStreams, Monitor: &f.consumerMonitor, Log: f.log,
		Servers: f.connectedServers,
	}
	if s.Token != "" {
		in.Token = func(ctx context.Context) ([]sdk.Identity, error) { return s.logIn(ctx, f.whole) }
	}
	if s.URL == "" {
		in.Names = consumers.NewNames(f.own, s.treeDir()+"/consumers", s.Stream, f.log)
		in.Quota = consumers.NewQuota(s.Stream)
	}
	return in
}

// sharedStream returns the shared stream as a list, which is empty until the clients reach it or it rests.
func (f *Frontend) sharedStream() []consumers.Stream {
	if b := f.serving.Load(); b != nil {
		return []consumers.Stream{{JetStream: b.js}}
	}
	return nil
}

// startFindings starts to answer the requests for findings, for the clients without an account.
func (f *Frontend) startFindings(ctx context.Context, b *broker) (stop func(), err error) {
	if f.consumers == nil || f.settings.Service == "" {
		return func() {}, nil
	}
	answer := f.consumers.Handler(ctx, func(context.Context) ([]consumers.Stream, error) { return f.sharedStream(), nil })
	return queue.Subscribe(b.serviceConn, f.outages, f.settings.Service+".consumers", micro.DefaultQueueGroup, answer)
}

// debtInterval is how often a member checks whether the gaps that it has asked for are published.
const debtInterval = time.Second

func (s Settings) debts(account string) publisher.Debts {
	return publisher.Debts{Dir: s.StoreDir, Account: account}
}

// keepCheckingDebts checks the gaps that this member has asked for, until ctx ends.
func (f *Frontend) keepCheckingDebts(ctx context.Context, b *broker) {
	for failing := false; sleep.For(ctx, debtInterval); {
		open, err := publisher.OpenDebts(f.settings.StoreDir)
		for _, debt := range open {
			err = errors.Join(err, f.checkDebt(ctx, b, debt))
		}
		if err != nil && !failing && ctx.Err() == nil {
			f.log.Warn("a stream may still lack a gap that this member has asked for", "error", err)
		}
		failing = err != nil
	}
}

// checkDebt checks a debt in its account, or forgets it if that account's stream was removed.
func (f *Frontend) checkDebt(ctx context.Context, b *broker, debt publisher.Debt) error {
	id, ofAccount := embedded.StreamID(debt.Account)
	if !ofAccount {
		return debt.Check(ctx, b.js, f.settings.Stream)
	}
	for _, account := range b.server.StreamAccounts().All() {
		if account.ID == id {
			return debt.Check(ctx, account.JetStream, f.settings.Stream)
		}
	}
	all, err := f.whole.AwaitStreams(ctx, 0)
	if err != nil || id > all.Zxid || slices.ContainsFunc(all.List, func(s sdk.Stream) bool { return s.ID == id }) {
		return err
	}
	return debt.Forget()
}
