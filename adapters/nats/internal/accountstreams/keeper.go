package accountstreams

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/fanout"
	"github.com/grove-coordination/grove/adapters/nats/internal/fence"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/missing"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	leaderInterval = 100 * time.Millisecond // between two looks at which streams the server leads
	outageTimeout  = 5 * time.Second        // after which a member in an outage gives up its streams
	namedStreams   = 5                      // in a warning
)

// Config describes the streams of accounts at one embedded server.
type Config struct {
	Host    sdk.Host // has the spaces too
	Hub     *fanout.Hub
	Fence   *fence.Fence
	Server  *embedded.Server
	Cluster *cluster.Cluster    // nil if the server is standalone
	Shared  jetstream.JetStream // of the global account
	Outages *sdk.OutageSignal

	Durables *consumers.Durables

	Stream    publisher.StreamSpec
	Disk      embedded.Disk    // its MaxBytes is for one stream
	Publisher publisher.Config // a feeder sets Host, Login, WasCut, Ready and Log

	SubjectBytes int64 // the memory for the subjects of all streams; a member has the part of those that it leads

	WasCut func(account string) bool // see store.Store

	FaultTimeout time.Duration // how long a fault must last until it is reported
	Log          *slog.Logger
}

// Keeper keeps the streams. The zero Keeper is ready for use, and any goroutine may ask for its health.
type Keeper struct{ current atomic.Pointer[run] }

// run holds what the parts share during one run of the embedded server.
type run struct {
	Config
	record    atomic.Pointer[record]
	snapshots *semaphore.Weighted
	faults    faults
	missing   missing.Responder

	fillSubjects *semaphore.Weighted // see backlog.Account
}

// record is one reading of the list of streams.
type record struct {
	sdk.Streams
	outdated chan struct{} // is closed when there is a newer one
}

// Start keeps the streams until ctx ends or stop is called. The server must have the whole shared stream.
func (k *Keeper) Start(ctx context.Context, c Config) (stop func()) {
	r := &run{Config: c, snapshots: semaphore.NewWeighted(maxSnapshots), fillSubjects: semaphore.NewWeighted(c.Publisher.Subjects.Limit())}
	r.faults = faults{timeout: c.FaultTimeout, log: c.Log, open: map[faultKey]fault{}}
	r.missing = missing.Responder{Server: c.Server, Stream: c.Stream.Name, Log: c.Log}
	r.record.Store(&record{outdated: make(chan struct{})})
	k.current.Store(r)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		if err := r.readFirstRecord(ctx); err != nil {
			return
		}
		for _, part := range []func(context.Context){r.followRecord, r.followLeaders, (&reconciler{run: r}).keepChecking} {
			running.Go(func() { part(ctx) })
		}
	})
	return func() {
		cancel()
		running.Wait()
		r.missing.Wait()
		k.current.Store(nil)
	}
}

// Health returns the number of streams, and the IDs of those in which this member has found a lasting fault.
func (k *Keeper) Health() (streams int, unwell []int64) {
	r := k.current.Load()
	if r == nil {
		return 0, nil
	}
	return len(r.record.Load().List), r.faults.lasting()
}

// Warning names the streams that are unwell, or is "". All teams can read it, so only the log has the causes.
func (k *Keeper) Warning() string {
	_, unwell := k.Health()
	if len(unwell) == 0 {
		return ""
	}
	if unwell[0] == allStreams {
		return "the list of the streams of accounts cannot be read: see this member's log"
	}
	return fmt.Sprintf("streams of accounts get no changes or lack a copy (%d, such as %v in 'grove stream list'): see this member's log",
		len(unwell), unwell[:min(len(unwell), namedStreams)])
}

// readFirstRecord retries until it has the record, unless the host refuses it.
func (r *run) readFirstRecord(ctx context.Context) error {
	for {
		err := r.readRecord(ctx)
		switch {
		case err == nil, ctx.Err() != nil:
			return err
		case errors.Is(err, sdk.CodeNoAuth):
			r.Log.Info("accounts get no streams of their own, because this frontend lacks the grant streams")
			return err
		}
		r.pauseAfter(ctx, err)
	}
}

func (r *run) followRecord(ctx context.Context) {
	for ctx.Err() == nil {
		if err := r.readRecord(ctx); err != nil && ctx.Err() == nil {
			r.pauseAfter(ctx, err)
		}
	}
}

// readRecord waits for the next record, and stores it.
func (r *run) readRecord(ctx context.Context) error {
	next, err := r.Host.AwaitStreams(ctx, r.record.Load().Version)
	if err == nil {
		r.faults.clear(allStreams, ofRecord)
		close(r.record.Swap(&record{next, make(chan struct{})}).outdated)
	}
	return err
}

// pauseAfter notes that the record cannot be read, and waits for the next attempt.
func (r *run) pauseAfter(ctx context.Context, err error) {
	if errors.Is(err, sdk.ErrNotServing) { // the member is starting, and reports that itself
		sleep.For(ctx, jsapi.MinRetryDelay)
		return
	}
	r.faults.note(allStreams, ofRecord, fmt.Errorf("list the streams: %w", err))
	sleep.For(ctx, jsapi.MaxRetryDelay)
}

// followLeaders opens the stream accounts, and runs a feeder for each stream that this server leads.
func (r *run) followLeaders(ctx context.Context) {
	var feeding sync.WaitGroup
	defer feeding.Wait()
	stops, well := map[int64]context.CancelFunc{}, time.Now()
	for ctx.Err() == nil {
		if outage, _ := r.Outages.Current(); outage == sdk.NoOutage {
			well = time.Now()
		}
		resigns := time.Since(well) > outageTimeout
		record, former := r.record.Load(), stops
		stops = map[int64]context.CancelFunc{}
		var added []func()
		for _, s := range record.List {
			account, err := r.Server.StreamAccounts().Open(s.ID)
			switch {
			case err != nil:
				r.faults.note(s.ID, ofFeeder, err)
			case r.Cluster != nil && !r.Server.NATS.JetStreamIsStreamLeader(account.Name, r.Stream.Name):
			case r.Cluster != nil && resigns:
				_, well = r.Server.NATS.JetStreamStepdownStream(account.Name, r.Stream.Name), time.Now() // or after the next timeout
			case former[s.ID] != nil:
				stops[s.ID] = former[s.ID]
				delete(former, s.ID)
			default:
				life, stop := context.WithCancel(ctx)
				stops[s.ID] = stop
				f := &feeder{run: r, account: account, reader: s.Reader, log: r.Log.With("stream", s.ID, "account", s.Account)}
				added = append(added, func() { f.keepFeeding(life) })
			}
		}
		for _, stop := range former {
			stop()
		}
		if len(stops) > 0 {
			r.Publisher.Subjects.SetTotal(r.SubjectBytes * int64(len(stops)) / int64(len(record.List)))
		}
		for _, feed := range added {
			feeding.Go(feed)
		}
		record.await(ctx, leaderInterval)
	}
}

// await waits for the next record, or for an interval. Without streams it waits at least for checkInterval.
func (r *record) await(ctx context.Context, interval time.Duration) {
	if len(r.List) == 0 {
		interval = max(interval, checkInterval)
	}
	select {
	case <-r.outdated:
	case <-time.After(interval):
	case <-ctx.Done():
	}
}

// lookUp returns the stream of an account, with errIncomplete unless it is complete. A new leader drops the requests of its
// first moment, so it asks twice.
func (r *run) lookUp(ctx context.Context, account *embedded.StreamAccount) (stream jetstream.Stream, err error) {
	for _, timeout := range []time.Duration{2 * leaderInterval, jsapi.RequestTimeout} {
		asking, cancel := context.WithTimeout(ctx, timeout)
		stream, err = account.JetStream.Stream(asking, r.Stream.Name)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	if err == nil && !restore.Complete(stream.CachedInfo()) {
		return stream, errIncomplete
	}
	return stream, err
}
