package accountstreams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/eraser"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/rights"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

var (
	errScopeChanged = errors.New("the stream may read other nodes now")
	errBehind       = errors.New("this member has not caught up with the stream yet")
	errIncomplete   = errors.New("its fill or its move into the NATS cluster is unfinished")
)

// feeder publishes to the stream of one account while this member leads it. One goroutine uses it.
type feeder struct {
	*run
	account *embedded.StreamAccount
	reader  []sdk.Identity
	log     *slog.Logger

	publisher  publisher.Publisher
	offered    bool        // it has offered the stream to another member
	inSnapshot atomic.Bool // the attempt has asked for a snapshot, and does not follow the change log yet
}

// keepFeeding repeats its attempts until ctx ends.
func (f *feeder) keepFeeding(ctx context.Context) {
	defer f.faults.clear(f.account.ID, ofFeeder)
	defer f.endSnapshot()
	for delay := jsapi.MinRetryDelay; ; delay = min(2*delay, jsapi.MaxRetryDelay) {
		stored, err := f.attempt(ctx)
		if ctx.Err() != nil {
			return
		}
		if (errors.Is(err, errIncomplete) || errors.Is(err, jetstream.ErrStreamNotFound)) && f.awaitFill(ctx) {
			delay = jsapi.MinRetryDelay / 2
			continue
		}
		if failed := f.judge(stored, err); !failed {
			delay = jsapi.MinRetryDelay
		}
		sleep.For(ctx, delay)
	}
}

// judge notes the fault of an attempt that has ended, or clears it if the stream has advanced.
func (f *feeder) judge(stored int, err error) (failed bool) {
	inSnapshot, planned := f.inSnapshot.Swap(false), errors.Is(err, errScopeChanged) || publisher.IsOwed(err)
	switch {
	case inSnapshot && !planned: // the next attempt repeats what this one has stored
		f.faults.note(f.account.ID, ofSnapshot, err)
	case stored > 0, planned:
		f.faults.clear(f.account.ID, ofFeeder)
		return false
	default:
		f.faults.note(f.account.ID, ofFeeder, err)
	}
	return true
}

// attempt applies the stream's rights.Record, and publishes until that changes or something fails.
func (f *feeder) attempt(ctx context.Context) (stored int, err error) {
	target, status, err := f.open(ctx)
	if err != nil {
		return 0, err
	}
	now, err := f.readRights(ctx, rights.Stored(target.Stream.CachedInfo().Config))
	if err != nil {
		return 0, err
	}
	fitted, err := rights.Apply(ctx, rights.Stream{Target: target, JetStream: f.account.JetStream, Format: f.Publisher.Format}, nil, now)
	if err != nil {
		return 0, err
	}
	recorded := consumers.Recorded{ID: f.account.ID, Name: f.Stream.Name, JetStream: f.account.JetStream}
	recorded.Debts = &publisher.Debts{Dir: f.Disk.Dir, Account: f.account.Name}
	stopSaving, err := f.Durables.Keep(ctx, recorded, target.Stream.CachedInfo())
	if err != nil {
		return 0, err
	}
	defer stopSaving()
	differs := func(c jetstream.StreamConfig) bool { // a late update can overwrite the version, and its owed gap
		return c.MaxBytes != fitted.MaxBytes || rights.Stored(c) != rights.Stored(fitted)
	}
	ctx, stopWaiting, err := publisher.UntilUpdate(ctx, f.account.JetStream, f.Stream.Name, differs)
	if err != nil {
		return 0, err
	}
	defer stopWaiting()
	info, err := jsapi.StreamInfo(ctx, target.Stream) // for an update before that subscription
	if err != nil || differs(info.Config) {
		return 0, cmp.Or(err, errors.New("the stream has other settings now"))
	}
	within, stopWatching := f.untilOtherScope(ctx, now)
	defer stopWatching()
	return f.publish(within, target, now, status.Last)
}

// readRights returns what the stream may read now. Stored is the version of the rights that it has had so far.
func (f *feeder) readRights(ctx context.Context, stored rights.Version) (now rights.Record, err error) {
	// The server forgets the reader of a plugin that has checked many logins since its last list.
	record, err := f.Host.AwaitStreams(ctx, 0)
	if err != nil {
		return now, err
	}
	paths, err := f.Host.AwaitRights(ctx, f.reader, 0)
	if err != nil {
		return now, err
	}
	err = f.fenceIfWidened(ctx, stored)
	if err != nil {
		return now, err
	}
	now = rights.OfAccount(record, f.account.ID, paths)
	return now, f.checkHistory(ctx, now) // the paths can be newer than the record
}

// hostWith returns a host that reads as the stream, for as long as the stream has some rights.
func (f *feeder) hostWith(applied rights.Record) streamHost {
	asReader := spaces.As(f.Host, func(context.Context) ([]sdk.Identity, error) { return f.reader, nil })
	return streamHost{asReader, spaces.Top(spaces.Readable(applied.Paths)), applied, new(atomic.Uint64), f}
}

// open returns the stream, unless it is ahead of this member, whose rights would then be out of date.
func (f *feeder) open(ctx context.Context) (t publisher.Target, status sdk.Status, err error) {
	conn := f.account.JetStream.Conn()
	t = publisher.Target{Conn: conn, Sender: publisher.ConnSender{Conn: conn}, Signer: message.ClusterSigner(f.Stream.Name)}
	t.Stream, err = f.lookUp(ctx, f.account)
	if err != nil {
		return t, status, err
	}
	_, end, err := publisher.StreamEnd(ctx, t.Stream, t.Signer)
	if err != nil {
		return t, status, err
	}
	status, err = f.Host.Status(ctx)
	if err == nil && (!status.Serving || status.Zxid < max(end, rights.Stored(t.Stream.CachedInfo().Config).Zxid)) {
		err = errBehind
	}
	return t, status, err
}

// untilOtherScope returns a context that ends when the stream's rights change, or it needs a gap.
func (f *feeder) untilOtherScope(ctx context.Context, applied rights.Record) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		_, err := f.Host.AwaitRights(ctx, f.reader, applied.Paths.Version)
		cancel(cmp.Or(err, errScopeChanged))
	})
	watching.Go(func() {
		for ctx.Err() == nil {
			record := f.record.Load()
			if rights.Decide(applied.Version, nil, rights.OfAccount(record.Streams, f.account.ID, applied.Paths)).Gap {
				cancel(errScopeChanged)
			}
			select {
			case <-record.outdated:
			case <-ctx.Done():
			}
		}
	})
	return ctx, func() { cancel(nil); watching.Wait() }
}

// publish runs the publisher. The stream is ready when it has the changes up to the zxid last.
func (f *feeder) publish(ctx context.Context, t publisher.Target, applied rights.Record, last int64) (stored int, err error) {
	var passed atomic.Int64
	if publisher.IsUsed(t.Stream.CachedInfo()) { // only the changes since its fill are missing
		passed.Store(complete - 1)
	}
	stopAnswering, err := answerReady(f.account, func() int64 {
		if stats := f.publisher.Stats(); !stats.Idle && stats.Zxid <= last {
			return min(passed.Load(), complete-1)
		}
		return passed.Load()
	})
	if err != nil {
		return 0, fmt.Errorf("subscribe: %w", err)
	}
	defer stopAnswering()

	c := f.Publisher
	c.Log, c.Ready, t.Term = f.log, f.endSnapshot, term{ctx, f}
	c.Host, c.GainOf = f.hostWith(applied), rights.GainOf
	c.WasCut = func() bool { return f.WasCut(f.account.Name) }
	c.Login = &publisher.Login{
		Erase: func(ctx context.Context, from jetstream.Stream, path string) error {
			return eraser.Erase(ctx, from, f.Stream.Prefix, path, math.MaxInt64)
		},
		Follow: func(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
			return f.openFeed(ctx, c.Host, want, applied.Paths, last, &passed)
		},
	}
	return f.publisher.RunStream(ctx, c, t)
}
