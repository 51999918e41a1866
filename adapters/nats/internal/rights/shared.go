package rights

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const purgeInterval = time.Second

// SharedStream is the embedded stream that all clients share.
type SharedStream struct {
	Host      sdk.Host // has the spaces too
	JetStream jetstream.JetStream
	Name      string
	Prefix    string // of its subjects
	Signer    message.Signer
	Idle      func() bool // reports whether the publisher has stored all that it has to publish
	Log       *slog.Logger
}

// StartPurges purges the shared stream now and whenever its record changes, until ctx ends or stop is called.
func StartPurges(ctx context.Context, s SharedStream) (stop func()) {
	return spaces.Whenever(ctx, s.Host, func(anonymous sdk.Rights) func() {
		ctx, cancel := context.WithCancel(ctx)
		var running sync.WaitGroup
		if Decide(Version{}, nil, Shared(anonymous)).purge {
			running.Go(func() { (&sharedPurge{SharedStream: s}).run(ctx) })
		}
		return func() { cancel(); running.Wait() }
	})
}

// sharedPurge repeats a purge until the publisher has stored what it had read with the former rights.
type sharedPurge struct {
	SharedStream
	until int64 // the publisher may have read up to this zxid with them; 0 before the first step
}

func (s *sharedPurge) run(ctx context.Context) {
	for failing := false; ctx.Err() == nil; sleep.For(ctx, purgeInterval) {
		finished, err := s.step(ctx)
		if err == nil && finished {
			return
		}
		if err != nil && !failing && ctx.Err() == nil {
			s.Log.Warn("the stream may still have messages from before a space was added", "error", err)
		}
		failing = err != nil
	}
}

// step purges the stream, and reports whether no message outside its paths can follow.
func (s *sharedPurge) step(ctx context.Context) (finished bool, err error) {
	opening, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := s.JetStream.Stream(opening, s.Name)
	if err != nil {
		return false, fmt.Errorf("stream %s: %w", s.Name, err)
	}
	status, err := s.Host.Status(ctx)
	if err != nil {
		return false, fmt.Errorf("status: %w", err)
	}
	if !status.Serving { // the member may have a space whose removal it has yet to apply
		return false, nil
	}
	idle := s.Idle()
	end, published, err := publisher.StreamEnd(ctx, stream, s.Signer)
	if err != nil {
		return false, err
	}
	if s.until == 0 {
		s.until = status.Zxid
	} else {
		finished = idle || published > s.until
	}
	// The rights are read after the end of the stream, so no message up to that end is from after the removal of a space.
	anonymous, err := s.Host.AwaitRights(ctx, nil, 0)
	if err != nil {
		return false, fmt.Errorf("spaces: %w", err)
	}
	return finished, purge{stream: stream, prefix: s.Prefix, record: Shared(anonymous)}.runUpTo(ctx, end)
}
