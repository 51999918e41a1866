package nats

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/snapshot"
	"github.com/grove-coordination/grove/adapters/nats/internal/views"
	"github.com/grove-coordination/grove/sdk"
)

// startSnapshots starts to answer the clients without an account that ask for snapshots and for the changes after them, as
// far as the settings allow.
func (f *Frontend) startSnapshots(ctx context.Context, b *broker) (stop func(), err error) {
	s := f.settings
	if s.Service == "" {
		return func() {}, nil
	}
	shared, stopShared, err := views.StartShared(ctx, b.serviceConn, f.sharedConfig())
	if err != nil || !s.Snapshot {
		return stopShared, err
	}
	c := f.snapshotConfig(shared, f.visibility)
	c.Outages = f.outages
	if s.JetStream {
		c.StreamEnd = func(ctx context.Context) (uint64, int64, error) { return f.streamEnd(ctx, b) }
	}
	stopSnapshots, err := snapshot.Start(ctx, b.serviceConn, c)
	if err != nil {
		stopShared()
		return nil, err
	}
	return func() {
		stopSnapshots()
		stopShared()
	}, nil
}

// streamEnd returns the last sequence number of the shared stream, and the zxid there. It does not wake the stream.
func (f *Frontend) streamEnd(ctx context.Context, b *broker) (sequence uint64, zxid int64, err error) {
	if b.server != nil && b.server.Diversion().IsOn() { // every change will come after the stream's start
		return 0, 0, nil
	}
	js, err := jetstream.New(b.serviceConn)
	if err != nil {
		return 0, 0, err
	}
	stream, err := js.Stream(ctx, f.settings.Stream)
	if err != nil {
		return 0, 0, err
	}
	return publisher.StreamEnd(ctx, stream, b.signer)
}

// sharedConfig describes requests to follow that show what the messages show.
func (f *Frontend) sharedConfig() views.SharedConfig {
	s := f.settings
	c := views.SharedConfig{
		Config: views.Config{Host: f.whole, Following: f.filter.Following(0), Format: s.format(f.visibility), Service: s.Service, Hub: f.hub},
		Trim:   f.filter.Trim, Outages: f.outages,
	}
	c.Following.Details = s.Details
	if s.Token != "" {
		c.LogIn = func(ctx context.Context) ([]sdk.Identity, error) { return s.logIn(ctx, f.whole) }
	}
	return c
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
