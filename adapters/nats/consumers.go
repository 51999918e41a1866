package nats

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nats.go/micro"

	"github.com/grove-coordination/grove/adapters/nats/internal/accountstreams"
	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/queue"
	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// durables returns what saves the durable consumers of an embedded server with JetStream.
func (f *Frontend) durables(b *broker) *consumers.Durables {
	return f.durablesOf(b.server, b.cluster == nil)
}

func (f *Frontend) durablesOf(server *embedded.Server, standalone bool) *consumers.Durables {
	return &consumers.Durables{
		Host: f.own, Dir: f.settings.treeDir() + "/" + treeclient.RecordsName,
		Prefix: f.settings.Subject, Standalone: standalone, Names: f.consumers.Names, Log: f.log,
		IsOpen: func() bool { return server.IsOpen() && f.settings.TLSCA == "" },
	}
}

// keepSharedConsumers saves the consumers of the shared stream until stop is called. It may first mark the stream for a gap.
func (f *Frontend) keepSharedConsumers(ctx context.Context, b *broker) (stop func(), err error) {
	asking, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := b.js.Stream(asking, f.settings.Stream)
	if err != nil {
		return nil, fmt.Errorf("stream %s: %w", f.settings.Stream, err)
	}
	shared := consumers.Recorded{Name: f.settings.Stream, JetStream: b.js, Debts: new(f.settings.debts(server.DEFAULT_GLOBAL_ACCOUNT))}
	return f.durables(b).Keep(ctx, shared, stream.CachedInfo())
}

// keepBucketConsumers returns the value of kv.Config.KeepConsumers.
func (f *Frontend) keepBucketConsumers(b *broker) func(context.Context, *jetstream.StreamInfo) (func(), error) {
	if !b.embedded {
		return nil
	}
	return func(ctx context.Context, info *jetstream.StreamInfo) (func(), error) {
		return f.durables(b).Keep(ctx, consumers.Recorded{Name: info.Config.Name, JetStream: b.js}, info)
	}
}

// wakeForSavedConsumers starts JetStream if the tree has durable consumers, and the shared stream if they are its own. The
// reader of a push consumer only subscribes after a restore, and sends no request.
func (f *Frontend) wakeForSavedConsumers(ctx context.Context, b *broker) (stop func()) {
	if f.activator == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var reading sync.WaitGroup
	reading.Go(func() {
		if b.cluster == nil && len(f.listStreamIDs(ctx)) == 0 { // a single server without NATS clients opens no session
			select {
			case <-f.activator.visited.wait():
			case <-ctx.Done():
				return
			}
		}
		shared, ofAccounts, err := f.savedConsumers(ctx, b)
		for delay := jsapi.MinRetryDelay; err != nil && sleep.For(ctx, delay); delay = min(2*delay, jsapi.MaxRetryDelay) {
			shared, ofAccounts, err = f.savedConsumers(ctx, b)
		}
		if shared && f.activator.StreamRests() {
			f.activator.request()
		} else if ofAccounts {
			f.activator.use()
		}
	})
	return func() { cancel(); reading.Wait() }
}

// savedConsumers reports whether the tree has consumers of the shared stream, and of the streams of accounts.
func (f *Frontend) savedConsumers(ctx context.Context, b *broker) (shared, ofAccounts bool, err error) {
	streams, err := f.whole.AwaitStreams(ctx, 0)
	if err != nil && !errors.Is(err, sdk.CodeNoAuth) { // a plugin without the grant streams has none
		return false, false, err
	}
	return f.durables(b).Saved(ctx, f.settings.Stream, streams.List)
}

// startListings starts to answer the server's questions for consumers, if the settings ask for that. The other end is in
// cmd/internal/server/natsconsumers.
func (f *Frontend) startListings(ctx context.Context) (stop func()) {
	if f.settings.Listings == "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var answering sync.WaitGroup
	answering.Go(func() {
		for {
			conn, err := relay.Await(ctx, relay.DialTCP, f.settings.Listings, relay.Consumers)
			if err != nil {
				return
			}
			if err := f.answerListing(ctx, conn); err != nil {
				sleep.For(ctx, time.Second) // the server repeats its question at once
			}
		}
	})
	return func() { cancel(); answering.Wait() }
}

// answerListing answers one question of the server, and closes the connection.
func (f *Frontend) answerListing(ctx context.Context, conn net.Conn) error {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var question struct {
		consumers.Viewer
		Subscriptions []sdk.Subscription // those of the viewer's login
		AllAccounts   []string           // in place of a viewer: the names of all accounts
		Filled        []int64            // likewise: the streams whose progress the server asks for
	}
	if err := json.NewDecoder(conn).Decode(&question); err != nil {
		return err
	}
	if question.AllAccounts != nil {
		f.consumerMonitor.SetAccounts(question.AllAccounts)
		return json.NewEncoder(conn).Encode(struct{}{})
	}
	b := f.serving.Load()
	if question.Filled != nil {
		return json.NewEncoder(conn).Encode(filled(ctx, b, question.Filled))
	}
	server := f.server.Load()
	question.Shared = server != nil && server.IsOpen() && f.settings.TLSCA == ""
	var more []sdk.Subscription
	var err error
	if question.All || question.Shared {
		more, err = f.manager.Subscriptions(ctx, nil, sdk.SubscriptionCommand{All: question.All})
	}
	list := f.manager.List(ctx, question.Viewer, append(question.Subscriptions, more...))
	list.NoteFailure(err)
	return json.NewEncoder(conn).Encode(list)
}

// filled returns the percentage to which each of some streams is filled. It returns nil unless the embedded server serves.
func filled(ctx context.Context, b *broker, ids []int64) map[int64]int {
	if b == nil || b.server == nil {
		return nil
	}
	percents, all := make([]int, len(ids)), map[int64]int{}
	var asking sync.WaitGroup
	for _, account := range b.server.StreamAccounts().All() {
		if i := slices.Index(ids, account.ID); i >= 0 {
			asking.Go(func() { percents[i] = accountstreams.Filled(ctx, b.server, account) })
		}
	}
	asking.Wait()
	for i, id := range ids {
		all[id] = percents[i]
	}
	return all
}

// startConsumerMonitor starts to check the subscriptions and the JetStream consumers, for the metrics.
func (f *Frontend) startConsumerMonitor(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var checking sync.WaitGroup
	checking.Go(func() { f.consumerMonitor.RunSubscriptions(ctx, f.monitoredSubscriptions) })
	if f.consumers != nil {
		checking.Go(func() { f.consumerMonitor.Run(ctx, f.consumers) })
	}
	return func() { cancel(); checking.Wait() }
}

// monitoredSubscriptions returns the subscriptions of this frontend, and with the grant streams those of all accounts.
func (f *Frontend) monitoredSubscriptions(ctx context.Context) ([]sdk.Subscription, error) {
	all, err := f.manager.Subscriptions(ctx, nil, sdk.SubscriptionCommand{All: true})
	if errors.Is(err, sdk.CodeNoAuth) {
		guest, err := f.guestViewer(ctx)
		if err != nil {
			return nil, err
		}
		return f.manager.Subscriptions(ctx, guest.Who, sdk.SubscriptionCommand{})
	}
	if err != nil || len(all) == 0 {
		return nil, err
	}
	status, err := f.whole.Status(ctx)
	own := cmp.Or(status.Frontend, f.Name())
	return slices.DeleteFunc(all, func(s sdk.Subscription) bool { return s.Account == "" && s.Frontend != own }), err
}

// guestViewer returns whose subscriptions and consumers the clients without an account manage.
func (f *Frontend) guestViewer(ctx context.Context) (v consumers.Viewer, err error) {
	v.Shared = true
	if f.settings.Token != "" {
		var by sdk.Subscriber
		by, err = f.publisherLogin.subscriber(ctx)
		v.Who = by.Who
	}
	return v, err
}

// startManaging starts to answer the requests about consumers, for the clients without an account.
func (f *Frontend) startManaging(ctx context.Context, b *broker) (stop func(), err error) {
	if f.settings.Service == "" {
		return func() {}, nil
	}
	subject := f.settings.Service + consumers.ManageSubjects
	return queue.Subscribe(b.serviceConn, f.outages, subject, micro.DefaultQueueGroup, f.manager.Handler(ctx, f.guestViewer))
}

// connectedServers returns the members whose embedded servers are connected, while this one has streams in a NATS cluster.
func (f *Frontend) connectedServers(ctx context.Context) []string {
	if b := f.serving.Load(); b != nil && b.cluster != nil {
		return b.cluster.Servers(ctx)
	}
	return nil
}

// allStreams returns the shared stream and those of accounts. It does not wake a server that rests.
func (f *Frontend) allStreams(ctx context.Context) ([]consumers.Stream, error) {
	b := f.serving.Load()
	switch {
	case b == nil && f.resting.Load():
		return nil, nil
	case b == nil:
		return nil, errors.New("the stream is not ready on this member")
	}
	streams := []consumers.Stream{{JetStream: b.js}}
	if b.server != nil {
		known, _ := f.whole.AwaitStreams(ctx, 0) // a plugin without the grant streams has none
		streamAccounts := make(map[int64]*embedded.StreamAccount)
		for _, account := range b.server.StreamAccounts().All() {
			streamAccounts[account.ID] = account
		}
		for _, s := range known.List {
			if account := streamAccounts[s.ID]; account != nil {
				streams = append(streams, consumers.Stream{Stream: s, JetStream: account.JetStream})
			}
		}
	}
	return streams, nil
}
