package nats

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/snapshot"
	"github.com/grove-coordination/grove/sdk"
)

// startSnapshots starts to answer requests for snapshots, unless the settings turn off snapshots or all requests.
func (f *Frontend) startSnapshots(ctx context.Context, host sdk.Host, b *broker) (stop func(), err error) {
	s := f.settings
	if s.Service == "" || !s.Snapshot {
		return func() {}, nil
	}
	c := f.snapshotConfig(host, f.visibility)
	c.Outages = f.outages
	if s.JetStream {
		js, err := jetstream.New(b.serviceConn)
		if err != nil {
			return nil, err
		}
		c.StreamEnd = func(ctx context.Context) (uint64, int64, error) {
			if b.server != nil && b.server.Diversion().IsOn() { // every change will come after the stream's start
				f.activator.request()
				return 0, 0, nil
			}
			stream, err := js.Stream(ctx, s.Stream)
			if err != nil {
				return 0, 0, err
			}
			return publisher.StreamEnd(ctx, stream, b.signer)
		}
	}
	return snapshot.Start(ctx, b.serviceConn, c)
}

// snapshotConfig describes snapshots that show what the messages show.
func (f *Frontend) snapshotConfig(host sdk.Host, visibility message.Visibility) snapshot.Config {
	if !f.filter.Passes(sdk.Created) && !f.filter.Passes(sdk.Changed) { // no change shows data
		visibility = message.ShowNone
	}
	s := f.settings
	return snapshot.Config{
		Subject: s.Service + ".snapshot", Prefix: s.Subject, Stream: s.Stream,
		Host: host, Root: f.filter.Root(), Includes: f.filter.Includes, Visibility: visibility,
	}
}
