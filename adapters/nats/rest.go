package nats

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/backlog"
	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/hold"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/leader"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
	"github.com/grove-coordination/grove/sdk"
)

// With Settings.Rest, an embedded server that has never had a client only listens. Its first client turns JetStream on,
// and the shared stream rests on until a client asks for it. The change log keeps the changes meanwhile, and the stream is
// filled from it.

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
	if !f.settings.Rest || f.settings.KV != "" {
		l.WakeStream()
	}
	return l
}

// wake waits until any member has a client, and then turns JetStream on. It may return the reason for a restart instead.
func (f *Frontend) wake(ctx context.Context, member *cluster.Member, b *broker) error {
	if f.activator == nil {
		return nil
	}
	if b.server.IsResting() && f.activator.isResting() {
		if !f.resting.Swap(true) {
			f.log.Info("NATS is idle until its first client")
		}
		f.setReady(b.address(), nil) // also while the stream is filled
		if member == nil {
			select {
			case <-f.activator.used:
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		} else if err := member.Rest(ctx, b.cluster, f.activator.used); err != nil {
			return err
		}
		f.log.Info("NATS is in use")
	}
	if f.activator.use(); member != nil {
		return member.Wake(ctx, b.server, b.cluster)
	}
	return b.server.Wake()
}

// restStream publishes without the shared stream until a client has asked for it and it is filled, or until ctx ends.
func (f *Frontend) restStream(ctx context.Context, host sdk.Host, member *cluster.Member, b *broker) {
	f.resting.Store(true)
	b.server.StreamAccounts().Moved.Store(true)
	f.log.Info("the shared NATS stream is idle until a client uses it; the streams of accounts do not need it")
	stop := directPublisher{f, host, b}.start(ctx)
	defer stop()
	defer f.wakeForSavedConsumers(ctx, b)()
	select {
	case <-f.activator.needed:
		f.log.Info("the shared NATS stream is in use, and is filled from the change log")
		_ = f.ensureStream(ctx, host, member, b, stop) // the publisher repeats a failed fill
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
	if err := backlog.Fill(ctx, b.conn, config, c); err != nil {
		return err
	}
	f.log.Info("the NATS stream is filled", "zxid", c.Until, "took", time.Since(began).Round(time.Millisecond).String())
	return nil
}

// backlogConfig describes the changes before a login, or with nil all that there are.
func (f *Frontend) backlogConfig(ctx context.Context, host sdk.Host, first *cluster.Login) (backlog.Config, error) {
	s := f.settings
	c := backlog.Config{Host: host, Filter: f.filter, Format: s.format(f.visibility), MaxBytes: s.disk().NewStreamLimit(), NoSnapshots: !s.Snapshot}
	c.FirstSequence, c.SubjectBytes = f.numbering.first, s.Memory/sharedSubjectShare
	c.Turn = &f.activator.turn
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

// statusTimeout is how long the login of the first client waits for the zxid. Clients give up after 2 s.
const statusTimeout = 500 * time.Millisecond

// activator notes the first client of the embedded server and the first use of the shared stream, and holds the JetStream
// requests until there is that stream. It outlives the restarts of the server, and implements [cluster.Activator].
type activator struct {
	*hold.Holder
	host sdk.Host
	used chan struct{} // closed when the server must no longer rest
	use  func()        // closes it
	turn sync.RWMutex  // see backlog.Config.Turn

	opened time.Time
	ledger *leader.Ledger
	needed chan struct{} // closed when the shared stream must no longer rest
	need   func()        // closes it

	sentMu sync.Mutex // guards sent; it is taken after mu, whose holder may wait for the Grove server
	sent   message.Position

	mu       sync.Mutex     // guards the fields below
	first    *cluster.Login // nil before the first client, and after Release
	released chan struct{}  // closed by the first Release; a receiver needs no lock
}

func newActivator(host sdk.Host, ledger *leader.Ledger) *activator {
	l := &activator{host: host, used: make(chan struct{}), opened: time.Now(), ledger: ledger, needed: make(chan struct{})}
	l.released = make(chan struct{})
	l.need = sync.OnceFunc(func() { close(l.needed) })
	l.use = sync.OnceFunc(func() { close(l.used) })
	return l
}

// arrive notes a client. Plain subscribers hear the changes after the first client's login.
func (l *activator) arrive() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first != nil || !isOpen(l.released) {
		return
	}
	now := time.Now()
	status, err := l.status()
	l.first = &cluster.Login{Zxid: status.Zxid, Time: now, Behind: err != nil || !status.Serving, Limit: math.MaxInt64}
	l.use()
}

// request notes a client's request for the shared stream, and wakes that. The fill ends before the first request.
func (l *activator) request() {
	l.arrive()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.first != nil && l.first.Limit == math.MaxInt64 {
		first, sent := *l.first, l.Sent()
		status, _ := l.status() // without one, the changes that were sent are known to be earlier
		first.Limit = max(status.Zxid, sent.ResumeAfter())
		l.first = &first
	}
	l.WakeStream()
}

func (l *activator) status() (sdk.Status, error) {
	ctx, cancel := context.WithTimeout(context.Background(), statusTimeout)
	defer cancel()
	return l.host.Status(ctx)
}

// WakeStream implements cluster.Activator.
func (l *activator) WakeStream() {
	l.need()
	l.use()
}

// StreamRests implements cluster.Activator.
func (l *activator) StreamRests() bool { return isOpen(l.needed) }

// Sent implements cluster.Activator.
func (l *activator) Sent() message.Position {
	l.sentMu.Lock()
	defer l.sentMu.Unlock()
	return l.sent
}

// NoteSent implements cluster.Activator.
func (l *activator) NoteSent(at message.Position) {
	l.sentMu.Lock()
	defer l.sentMu.Unlock()
	if l.sent.Before(at) {
		l.sent = at
		l.ledger.NoteDirect(at)
	}
}

// isResting reports whether no member has had a client.
func (l *activator) isResting() bool { return isOpen(l.used) }

func isOpen(c <-chan struct{}) bool {
	select {
	case <-c:
		return false
	default:
		return true
	}
}

// FirstLogin implements cluster.Activator.
func (l *activator) FirstLogin() *cluster.Login {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.first.Advance(l.Sent())
}

// Release implements cluster.Activator.
func (l *activator) Release(ctx context.Context) error {
	if err := l.Holder.Release(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.first = nil
	if isOpen(l.released) {
		close(l.released)
	}
	return nil
}
