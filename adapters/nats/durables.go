package nats

import (
	"context"
	"fmt"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
)

// durables returns what saves the durable consumers of an embedded server with JetStream.
func (f *Frontend) durables(b *broker) *consumers.Durables {
	return &consumers.Durables{
		Host: f.own, Dir: f.settings.treeDir() + "/" + treeclient.RecordsName,
		Prefix: f.settings.Subject, Standalone: b.cluster == nil, Names: f.consumers.Names, Log: f.log,
		IsOpen: func() bool { return b.server.IsOpen() && f.settings.TLSCA == "" },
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

// wakeForSavedConsumers ends the rest of the shared stream if it has had durable consumers. The reader of a push consumer
// only subscribes after a restore, and sends no request that would wake the stream.
func (f *Frontend) wakeForSavedConsumers(ctx context.Context, b *broker) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var reading sync.WaitGroup
	reading.Go(func() {
		if f.durables(b).HasShared(ctx, f.settings.Stream) {
			f.activator.request()
		}
	})
	return func() { cancel(); reading.Wait() }
}
