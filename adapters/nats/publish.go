package nats

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

// keepPublishing calls publish again after each failure that a retry can fix. While nothing gets stored it waits longer each
// time, because the NATS server is away or another publisher is always faster.
func (f *Frontend) keepPublishing(ctx context.Context, host sdk.Host, member *cluster.Member, b *broker) error {
	defer f.setReady("", errStopped)
	stall := f.stallDetector()
	for delay := jsapi.MinRetryDelay; ; delay = min(2*delay, jsapi.MaxRetryDelay) {
		stored, err := f.publish(ctx, host, member, b)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, jsapi.ErrUnusable), errors.Is(err, embedded.ErrStalled):
			return err
		case stored > 0:
			delay = jsapi.MinRetryDelay
			stall.Reset()
		}
		if standalone := b.embedded && b.cluster == nil; standalone && stall.Stalled(embedded.IsStoreFailure(err), time.Now()) {
			return fmt.Errorf("%w: %w", embedded.ErrStalled, err)
		}
		if !publisher.IsOvertaken(err) {
			f.report(err)
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
}

// publish waits until this server is elected, and runs the publisher and the mirror until something fails. It returns how
// many messages were stored.
func (f *Frontend) publish(ctx context.Context, host sdk.Host, member *cluster.Member, b *broker) (stored int, err error) {
	ctx, release, err := b.connected(ctx)
	if err != nil {
		return 0, err
	}
	defer release()
	if err := f.ensureStream(ctx, host, member, b); err != nil {
		return 0, err
	}
	if err := f.noteOwedGap(ctx, b); err != nil {
		return 0, err
	}
	var resign func()
	if b.cluster != nil {
		if ctx, resign, err = f.elect(ctx, f.own, b); err != nil {
			return 0, err
		}
		defer resign()
		var stopWaiting func()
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
		if ctx, resign, err = f.elect(ctx, f.own, b); err != nil {
			return 0, err
		}
		defer resign()
	}
	ctx, stopMirror := f.startMirror(ctx, host, b)
	defer stopMirror()
	if !f.settings.JetStream {
		return f.publisher.RunPlain(ctx, f.publisherConfig(host, b), b.conn)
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
		target.Sender = publisher.NewPipeSender(pipe)
	}
	if f.wrapSender != nil {
		target.Sender = f.wrapSender(target.Sender)
	}
	return f.publisher.RunStream(ctx, f.publisherConfig(host, b), target)
}
