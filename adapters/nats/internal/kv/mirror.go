package kv

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// errLoginRequired says why a bucket stays empty.
var errLoginRequired = errors.New("it stays empty, because this server shows data only to clients that have logged in: to fill it, set data to open or all")

// Config says what a Mirror copies, and where to.
type Config struct {
	Host       sdk.Host
	Root       string // the path of the subtree
	Visibility message.Visibility

	Conn      *nats.Conn
	JetStream jetstream.JetStream // on Conn
	Bucket    string
	Replicas  int  // of a bucket that the mirror creates
	Owned     bool // the bucket is on the embedded server, so an entry of another program is nobody's data

	FirstRevision func() uint64 // of a bucket that the mirror creates; nil means 1

	// KeepConsumers is called before the mirror writes to the bucket, and stop when that attempt ends. It may be nil.
	KeepConsumers func(context.Context, *jetstream.StreamInfo) (stop func(), err error)

	Log *slog.Logger
}

// Mirror keeps a bucket equal to a subtree. The zero Mirror is ready for use, and can be started again after it has stopped.
// Any goroutine may read its state.
type Mirror struct {
	err              atomic.Pointer[error]
	unnamed, skipped atomic.Int64
}

// Err returns why the bucket is not up to date. It returns nil if the bucket is up to date, or if the mirror is stopped.
func (m *Mirror) Err() error {
	if err := m.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Unnamed returns the number of nodes whose keys would be too long.
func (m *Mirror) Unnamed() int64 { return m.unnamed.Load() }

// Skipped returns how often the data of a node was too large for the bucket.
func (m *Mirror) Skipped() int64 { return m.skipped.Load() }

// Start mirrors in a goroutine until ctx ends or stop is called. Stop waits for the goroutine.
func (m *Mirror) Start(ctx context.Context, c Config) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		m.retry(ctx, c)
	}()
	return func() { cancel(); <-done; m.err.Store(nil) }
}

// retry starts again after each error, unless only an operator can fix it.
func (m *Mirror) retry(ctx context.Context, c Config) {
	for delay := jsapi.MinRetryDelay; ; delay = min(2*delay, jsapi.MaxRetryDelay) {
		err := m.run(ctx, c)
		if ctx.Err() != nil {
			return
		}
		err = fmt.Errorf("bucket %s: %w", c.Bucket, err)
		if before := m.err.Swap(&err); before == nil || (*before).Error() != err.Error() {
			c.Log.Warn("the bucket is not up to date", "error", err)
		}
		if errors.Is(err, jsapi.ErrUnusable) || errors.Is(err, errLoginRequired) {
			return
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return
		}
	}
}

// run brings the bucket up to date, and keeps it so until something fails.
func (m *Mirror) run(ctx context.Context, c Config) error {
	b, err := openBucket(ctx, c, &m.skipped)
	if err != nil {
		return err
	}
	if c.KeepConsumers != nil {
		stop, err := c.KeepConsumers(ctx, b.stream.CachedInfo())
		if err != nil {
			return err
		}
		defer stop()
	}
	u := &updater{host: c.Host, root: c.Root, visibility: c.Visibility, bucket: b, unnamed: &m.unnamed, log: c.Log}
	if err := u.reconcile(ctx); err != nil {
		return err
	}
	if c.Visibility == message.ShowNone {
		return errLoginRequired
	}
	return u.follow(ctx, func() { m.err.Store(nil) })
}
