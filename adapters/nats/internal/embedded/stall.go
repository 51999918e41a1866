package embedded

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// StallTimeout is how long a server may fail to store messages before the adapter restarts it.
const StallTimeout = 12 * time.Second

// ErrStalled means that the server needs a restart. Nats-server remembers the first write error of a stream, and turns
// JetStream off when the disk is full. Only a restart makes it store messages again.
var ErrStalled = errors.New("the embedded NATS server does not store messages")

// StallDetector decides when a server has stalled. Each goroutine uses its own copy.
type StallDetector struct {
	Timeout time.Duration
	Disk    Disk

	since time.Time // when the current run of failures began; zero while the server works
}

// Stalled records whether the server has just failed. It reports whether the server has only failed for Timeout, and a
// restart can help because the disk has space.
func (d *StallDetector) Stalled(failed bool, now time.Time) bool {
	switch {
	case !failed:
		d.Reset()
		return false
	case d.since.IsZero():
		d.since = now
	}
	return now.Sub(d.since) >= d.Timeout && d.Disk.hasSpace()
}

// Reset records that the server works.
func (d *StallDetector) Reset() { d.since = time.Time{} }

// WatchErrors calls lastError every second. The context that it returns ends with ErrStalled when these errors show a stall.
func WatchErrors(ctx context.Context, d StallDetector, lastError func() error) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() { // ends with ctx
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case now := <-tick.C:
				if err := lastError(); d.Stalled(IsStoreFailure(err), now) {
					cancel(errors.Join(ErrStalled, err))
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// IsStoreFailure reports whether an error means that an embedded server has failed to answer or to store a message.
func IsStoreFailure(err error) bool {
	if _, ok := errors.AsType[*jetstream.APIError](err); ok {
		return !jsapi.IsConflict(err)
	}
	for _, failure := range []error{
		nats.ErrTimeout, nats.ErrNoResponders, jetstream.ErrNoStreamResponse, jetstream.ErrAsyncPublishTimeout, context.DeadlineExceeded,
	} {
		if errors.Is(err, failure) {
			return true
		}
	}
	return false
}

// writeError is part of what nats-server logs when a store fails, and of what its health check says from then on.
const writeError = "write error"

// isWriteError reports whether a line of the log is about such a failure, and not about one that the store ignores.
func isWriteError(line string) bool {
	return strings.Contains(line, writeError) && !strings.Contains(line, "non-"+writeError)
}

// StoreError returns why this server cannot store messages, even if the other servers of its NATS cluster can. It returns
// nil for a server that only waits for the others.
func (s *Server) StoreError() error {
	if s.IsResting() {
		return nil
	}
	if !s.NATS.JetStreamEnabled() {
		return errors.New("JetStream is turned off")
	}
	// In nats-server 2.15.3 the check of the streams has a data race with the end of a restore. So it runs only if needed.
	health := s.NATS.Healthz(&server.HealthzOptions{JSMetaOnly: !s.log.writeFailed.Load()})
	if health != nil && strings.Contains(health.Error, writeError) {
		return errors.New(health.Error)
	}
	return nil
}
