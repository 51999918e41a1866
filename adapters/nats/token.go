package nats

import (
	"context"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/rights"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/adapters/nats/internal/token"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/textfile"
)

// logIn returns the identities of the token in Settings.Token. It reads the file each time, so the adapter continues with
// the next token when one ends.
func (s Settings) logIn(ctx context.Context, host sdk.Host) ([]sdk.Identity, error) {
	text, err := textfile.Read(s.Token)
	if err != nil {
		return nil, fmt.Errorf("token: %w", err)
	}
	who, err := sdk.LogIn(ctx, host, sdk.Credentials{Secret: strings.TrimSpace(text), Frontend: "nats", AccountsOnly: true})
	if err != nil {
		return nil, fmt.Errorf("token: %s: %w", s.Token, err)
	}
	return who, nil
}

// asToken returns a host that shows what the token may read.
func (s Settings) asToken(host sdk.Host) sdk.Host {
	return spaces.As(host, func(ctx context.Context) ([]sdk.Identity, error) { return s.logIn(ctx, host) })
}

// runStream runs the publisher for a stream. With a token, the stream gets a gap and a snapshot when that may read more.
func (f *Frontend) runStream(ctx context.Context, host sdk.Host, b *broker, t publisher.Target) (stored int, err error) {
	stream := rights.Stream{Target: t, JetStream: b.js, Format: f.settings.format(f.visibility)}
	if f.settings.Token == "" {
		_, err := rights.Apply(ctx, stream, nil, rights.Record{}) // a publisher with a token may have filled it
		if err != nil {
			return 0, err
		}
		return f.publisher.RunStream(ctx, f.publisherConfig(host, b), t)
	}
	return f.carry(ctx, func(ctx context.Context, turn token.Turn) (int, error) {
		if err := turn.Begin(ctx, stream); err != nil {
			return 0, err
		}
		c := f.publisherConfig(turn.Host, b)
		c.GainOf = rights.GainOf
		return f.publisher.RunStream(ctx, c, t)
	})
}

// runPlain runs the publisher without JetStream. With a token, the subscribers get a gap when that may read more.
func (f *Frontend) runPlain(ctx context.Context, host sdk.Host, b *broker) (sent int, err error) {
	if f.settings.Token == "" {
		return f.publisher.RunPlain(ctx, f.publisherConfig(host, b), b.conn)
	}
	return f.carry(ctx, func(ctx context.Context, turn token.Turn) (int, error) {
		if turn.BeginPlain() {
			f.publisher.StandBy() // so it begins with a gap
		}
		return f.publisher.RunPlain(ctx, f.publisherConfig(turn.Host, b), b.conn)
	})
}

func (f *Frontend) carry(ctx context.Context, publish token.Publish) (int, error) {
	who, err := f.settings.logIn(ctx, f.whole)
	if err != nil {
		return 0, err
	}
	return f.token.Run(ctx, f.whole, who, publish)
}
