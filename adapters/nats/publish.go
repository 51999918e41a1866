package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/leader"
	"github.com/grove-coordination/grove/adapters/nats/internal/missing"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

// changeDelay is the pause after the stream has got another leader. Its server takes messages a moment after it says so.
const changeDelay = 2 * time.Millisecond

// keepPublishing calls publish again after each failure that a retry can fix. While nothing gets stored it waits longer each
// time, because the NATS server is away or another publisher is always faster.
func (f *Frontend) keepPublishing(ctx context.Context, host sdk.Host, member *cluster.Member, b *broker) error {
	defer f.setReady("", errStopped)
	var leaders *leader.Member // nil unless the stream is embedded
	if b.embedded && f.settings.JetStream {
		var err error
		if leaders, err = f.joinLeaders(host, b); err != nil {
			return err
		}
		defer leaders.Close()
	}
	stall := f.stallDetector()
	for delay := jsapi.MinRetryDelay; ; delay = min(2*delay, jsapi.MaxRetryDelay) {
		stored, err := f.publish(ctx, host, member, leaders, b)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, jsapi.ErrUnusable), errors.Is(err, embedded.ErrStalled):
			return err
		case errors.Is(err, leader.ErrChanged):
			f.standby.Store(true)
			delay = changeDelay
		case stored > 0:
			delay = jsapi.MinRetryDelay
			stall.Reset()
		}
		if standalone := b.embedded && b.cluster == nil; standalone && stall.Stalled(embedded.IsStoreFailure(err), time.Now()) {
			return fmt.Errorf("%w: %w", embedded.ErrStalled, err)
		}
		if !publisher.IsOvertaken(err) && !errors.Is(err, leader.ErrChanged) {
			f.report(err)
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
}

// publish waits until it is this server's turn, and runs the publisher and the mirror until something fails. It returns how
// many messages were stored.
func (f *Frontend) publish(ctx context.Context, host sdk.Host, member *cluster.Member, leaders *leader.Member, b *broker) (stored int, err error) {
	ctx, release, err := b.connected(ctx)
	if err != nil {
		return 0, err
	}
	defer release()
	if err := f.ensureStream(ctx, host, member, b, func() {}); err != nil {
		return 0, err
	}
	f.resting.Store(false)
	if f.store != nil { // also on the members that do not publish
		f.numbering.noteStream()
	}
	if err := f.noteOwedGap(ctx, server.DEFAULT_GLOBAL_ACCOUNT, b.js); err != nil {
		return 0, err
	}
	var term *leader.Term
	if leaders != nil {
		if ctx, term, err = leaders.Lead(ctx); err != nil {
			return 0, err
		}
		defer func() { err = cmp.Or(term.End(), err) }()
	}
	if leaders != nil {
		var stopSaving, stopWaiting func()
		if stopSaving, err = f.keepSharedConsumers(ctx, b); err != nil {
			return 0, err
		}
		defer stopSaving()
		if ctx, stopWaiting, err = publisher.UntilOwed(ctx, b.js, f.settings.Stream); err != nil {
			return 0, err
		}
		defer stopWaiting()
	}
	var target publisher.Target
	if f.settings.JetStream {
		if target, err = f.openStream(ctx, b); err != nil {
			return 0, err
		}
	}
	if !b.embedded && f.settings.Elect {
		var resign func()
		if ctx, resign, err = f.elect(ctx, f.own, b); err != nil {
			return 0, err
		}
		defer resign()
	}
	ctx, stopMirror := f.startMirror(ctx, host, b)
	defer stopMirror()
	if !f.settings.JetStream {
		return f.runPlain(ctx, host, b)
	}
	stopEraser, err := f.startEraser(ctx, host, b)
	if err != nil {
		return 0, err
	}
	defer stopEraser()
	if b.embedded {
		conn, pipe, err := b.server.ConnectPipe()
		if err != nil {
			return 0, fmt.Errorf("embedded server: %w", err)
		}
		defer conn.Close()
		target.Sender, target.Term = publisher.NewPipeSender(pipe), term
		defer f.answerMissing(ctx, b, target)()
	}
	if f.wrapSender != nil {
		target.Sender = f.wrapSender(target.Sender)
	}
	return f.runStream(ctx, host, b, target)
}

// replacedAge is how long a shared stream that has replaced another one counts as new.
const replacedAge = 2 * time.Minute

// answerMissing tells the readers of a shared stream that the target has just replaced that their consumers are gone.
func (f *Frontend) answerMissing(ctx context.Context, b *broker, target publisher.Target) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	responder, info := missing.Responder{Server: b.server, Stream: f.settings.Stream, Log: f.log}, target.Stream.CachedInfo()
	if info.Config.FirstSeq > 1 && time.Since(info.Created) < replacedAge {
		responder.Start(ctx, server.DEFAULT_GLOBAL_ACCOUNT)
	}
	return func() { cancel(); responder.Wait() }
}
