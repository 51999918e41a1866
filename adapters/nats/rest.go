package nats

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/hold"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
	"github.com/grove-coordination/grove/sdk"
)

// With Settings.Rest, JetStream is off until a client sends it a request, or the tree has saved consumers. The shared stream
// rests on until a client asks for that stream. The change log keeps the changes meanwhile, and later fills the stream.

// maxFailedFills is how many fills a short change log may overtake, before the stream begins with only a gap and a snapshot.
const maxFailedFills = 2

// clockSkew is how far the leader's clock may be behind, so that a change after a login is not taken for an earlier one.
const clockSkew = 5 * time.Second

// openActivator returns the activator of an embedded server with JetStream, or nil. The caller must close it.
func (f *Frontend) openActivator(host sdk.Host) *activator {
	if f.settings.URL != "" || !f.settings.JetStream {
		return nil
	}
	l := newActivator(host, f.ledger)
	l.Holder = hold.New(hold.Config{
		Stream: f.settings.streamSpec(true).Config(1), Requested: l.request, Log: f.log,
		Survey: func(ctx context.Context) (*backlog.Index, error) {
			c, err := f.backlogConfig(ctx, host, l.FirstLogin())
			if err != nil {
				return nil, err
			}
			status, err := host.Status(ctx)
			if err != nil || len(status.Members) > 1 { // another member may choose the numbers, and only too low ones are safe
				c.FirstSequence = nil
			}
			return backlog.Survey(ctx, c)
		},
	})
	if !f.settings.mayRest() {
		l.WakeStream()
	}
	return l
}

// wake publishes directly until any member needs JetStream, and then turns it on. It may return the reason for a restart
// instead.
func (f *Frontend) wake(ctx context.Context, member *cluster.Member, b *broker, direct *directPublisher) error {
	if f.activator == nil {
		return nil
	}
	if b.server.IsResting() && !f.activator.used.isSet() && !cluster.HasStandaloneStreams(f.settings.StoreDir) {
		if !f.resting.Swap(true) {
			f.log.Info("JetStream is off until a NATS client uses it")
		}
		f.jetStreamUse.onRequest = true
		f.setReady(b.address(), nil) // also while the stream is filled
		direct.start(ctx)
		if err := f.rest(ctx, member, b); err != nil {
			return err
		}
		f.log.Info("JetStream is in use, and starts")
	}
	if f.activator.use(); member != nil {
		return member.Wake(ctx, b.server, b.cluster)
	}
	return b.server.Wake()
}

// rest returns nil when any member needs JetStream.
func (f *Frontend) rest(ctx context.Context, member *cluster.Member, b *broker) error {
	defer f.wakeForSavedConsumers(ctx, b)()
	if member != nil {
		return member.Rest(ctx, b.cluster, f.activator.used.wait())
	}
	select {
	case <-f.activator.used.wait():
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

// restStream publishes without the shared stream until a client has asked for it and it is filled, or until ctx ends.
func (f *Frontend) restStream(ctx context.Context, host sdk.Host, member *cluster.Member, b *broker, direct *directPublisher) {
	f.resting.Store(true)
	b.server.StreamAccounts().Moved.Store(true)
	f.log.Info("the shared NATS stream is idle until a client uses it; the streams of accounts do not need it")
	f.setReady(b.address(), nil)
	direct.start(ctx)
	defer f.wakeForSavedConsumers(ctx, b)()
	select {
	case <-f.activator.needed.wait():
		f.log.Info("the shared NATS stream is in use, and is filled from the change log")
		_ = f.ensureStream(ctx, host, member, b, direct.stop) // the publisher repeats a failed fill
	case <-ctx.Done():
	}
}

// streamState reports whether the shared stream waits for its first use, or for the end of the fill that follows.
func (f *Frontend) streamState() (resting, filling bool) {
	if !f.resting.Load() {
		return false, false
	}
	resting = f.activator.StreamRests()
	return resting, !resting
}

// ensureStream returns nil when the embedded server has the whole stream, and its clients reach it. It calls stopDirect
// before they do. It returns [cluster.ErrStreamRests] if there is no stream, and no client needs it.
func (f *Frontend) ensureStream(ctx context.Context, host sdk.Host, member *cluster.Member, b *broker, stopDirect func()) error {
	if f.activator == nil {
		return nil
	}
	create := func(ctx context.Context, replicas int, first *cluster.Login) error {
		return f.createStream(ctx, host, b, replicas, first)
	}
	if b.cluster != nil {
		return member.Provide(ctx, b.cluster, cluster.Provision{Stream: f.settings.Stream, JetStream: b.js, Create: create, StopDirect: stopDirect})
	}
	asking, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := b.js.Stream(asking, f.settings.Stream)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	missing := errors.Is(err, jetstream.ErrStreamNotFound)
	if missing && f.activator.StreamRests() {
		f.activator.StandIn(true)
		return cluster.ErrStreamRests
	}
	f.activator.WakeStream()
	if err == nil && !restore.Complete(stream.CachedInfo()) {
		err = b.js.DeleteStream(asking, f.settings.Stream)
		missing = err == nil
	}
	if f.activator.StandIn(missing); missing {
		err = create(ctx, 1, f.activator.FirstLogin())
	}
	if err != nil {
		return fmt.Errorf("stream %s: %w", f.settings.Stream, err)
	}
	stopDirect()
	return f.activator.Release(ctx)
}

// createStream makes the stream of an embedded server. With Settings.Rest it fills the stream, and otherwise the publisher
// does.
func (f *Frontend) createStream(ctx context.Context, host sdk.Host, b *broker, replicas int, first *cluster.Login) error {
	spec := f.settings.streamSpec(true)
	if spec.Replicas = replicas; !f.settings.Rest {
		spec.FirstSequence = f.numbering.firstAt(host)
		_, err := publisher.EnsureStream(ctx, b.js, spec)
		return err
	}
	c, err := f.backlogConfig(ctx, host, first)
	if err != nil {
		return err
	}
	began, config := time.Now(), spec.Config(replicas)
	c.Signer, config.AllowBatchPublish = b.signer, true
	err = backlog.Fill(ctx, b.conn, config, c)
	if errors.Is(err, sdk.ErrCompacted) {
		f.failedFills.Add(1)
	}
	if err != nil {
		return err
	}
	f.failedFills.Store(0)
	f.log.Info("the NATS stream is filled", "zxid", fmt.Sprintf("%#x", c.Until), "took", time.Since(began).Round(time.Millisecond).String())
	return nil
}

// backlogConfig describes the changes before a login, or with nil all that there are.
func (f *Frontend) backlogConfig(ctx context.Context, host sdk.Host, first *cluster.Login) (backlog.Config, error) {
	s := f.settings
	c := backlog.Config{Host: host, Filter: f.filter, Format: s.format(f.visibility), MaxBytes: s.disk().NewStreamLimit(), NoSnapshots: !s.Snapshot}
	c.FirstSequence, c.SubjectBytes = f.numbering.first, s.Memory/sharedSubjectShare
	c.Turn = &f.activator.turn
	c.OnlyGap = f.failedFills.Load() >= maxFailedFills
	status, err := host.Status(ctx)
	if first == nil {
		first = &cluster.Login{Zxid: status.Zxid, Time: time.Now(), Behind: !status.Serving}
	}
	if c.Until = first.Zxid; first.Behind && len(status.Members) == 1 {
		c.Before = first.Time
	} else if first.Behind {
		c.Before = first.Time.Add(-clockSkew)
	}
	return c, err
}
