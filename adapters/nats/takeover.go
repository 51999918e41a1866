package nats

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/takeover"
)

// This file tells package takeover where the consumers are. It goes together with that package.

// withTakeover returns next for the clients without an account, after the takeover of their consumers. Call stop after the
// last request.
func (f *Frontend) withTakeover(b *broker, next takeover.Next) (_ takeover.Next, stop func()) {
	if !f.settings.JetStream {
		return next, func() {}
	}
	c := f.takeoverConfig()
	c.Subscriber, c.Next = f.publisherLogin.subscriber, next
	c.Locate = func(context.Context, string) (takeover.Source, error) {
		if !b.embedded {
			return takeover.Source{Conn: b.conn, Signer: b.signer, OnlyOfLibraries: true}, nil
		}
		source, err := f.embeddedSource(0, "")
		source.OnlyOfLibraries = true
		return source, err
	}
	t := takeover.New(c)
	return t.Next, t.Close
}

// takeoverConfig returns the fields that all subscribers share.
func (f *Frontend) takeoverConfig() takeover.Config {
	return takeover.Config{Host: f.whole, Stream: f.settings.Stream, Prefix: f.settings.Subject, Log: f.log}
}

// embeddedSource returns the stream with an ID as an account uses it. The ID 0 is that of the shared stream, and the account
// "" stands for the clients without one. It does not start JetStream.
func (f *Frontend) embeddedSource(id int64, account string) (takeover.Source, error) {
	server, b := f.server.Load(), f.serving.Load()
	if server == nil || b == nil && !(f.resting.Load() && server.IsResting()) {
		return takeover.Source{}, takeover.ErrStarting
	}
	durables := f.durablesOf(server, server.NATS.ClusterName() == "")
	source := takeover.Source{
		Signer:  message.ClusterSigner(f.settings.Stream), // only Grove can publish to an embedded stream
		Expects: func(ctx context.Context, name string) (bool, error) { return durables.Has(ctx, id, name) },
	}
	switch {
	case b == nil:
	case id != 0:
		for _, open := range b.server.StreamAccounts().All() {
			if open.ID == id {
				source.Conn = open.JetStream.Conn()
				return source, nil
			}
		}
		return source, takeover.ErrStarting
	case !f.resting.Load():
		source.Conn = b.conn
		source.Owns = func(ctx context.Context, c *jetstream.ConsumerInfo) (bool, error) {
			return f.consumers.Names.IsOf(ctx, account, c)
		}
	}
	return source, nil
}
