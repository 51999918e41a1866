package consumers

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	saveDelay       = 500 * time.Millisecond // from a change of a consumer to the listing
	saveRate        = 32 << 10               // the bytes per second that the consumers of one stream can make Grove write
	syncTimeout     = 30 * time.Second
	recheckInterval = 5 * time.Minute // without an advisory, because NATS delivers advisories at most once
	quietFailures   = 4               // in a row, as during an election
)

// Recorded describes a stream whose consumers [Durables] keeps.
type Recorded struct {
	ID        int64 // of an account stream; otherwise 0
	Name      string
	JetStream jetstream.JetStream
	Debts     *publisher.Debts // nil for a bucket, which has no gaps
}

// recorder keeps the node of one stream up to date. One goroutine at a time uses it.
type recorder struct {
	*Durables
	Recorded
	log *slog.Logger

	path    string // of node; "" if the node must be read again
	node    treeclient.Record
	saved   savedStream
	dropped int // the consumers that did not fit at the last listing
}

// Keep saves the consumers of a stream in a goroutine until stop is called. The member that leads the stream calls Keep
// before it publishes. If the stream replaces another, Keep first declares the saved consumers, so they get its first
// snapshot. After a failure the goroutine declares them, and asks for a second gap.
func (d *Durables) Keep(ctx context.Context, s Recorded, info *jetstream.StreamInfo) (stop func(), err error) {
	r := &recorder{Durables: d, Recorded: s, log: d.Log.With("stream", s.ID, "name", s.Name)}
	changed, unsubscribe, err := r.subscribe()
	if err != nil {
		return nil, fmt.Errorf("subscribe to changes of consumers: %w", err)
	}
	justFilled := s.ID != 0 && info.State.Consumers == 0 // the account's clients wait until its publisher runs
	if isRecent(info) && (justFilled || !publisher.IsUsed(info) || publisher.OwesSnapshot(info)) {
		_, _ = r.sync(ctx) // run repeats it
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { r.run(ctx, changed) })
	return func() { cancel(); running.Wait(); unsubscribe() }, nil
}

// subscribe returns a channel that gets a value when a durable consumer may have changed. NATS has no advisory for an
// update, so subscribe also listens to the requests.
func (r *recorder) subscribe() (_ <-chan struct{}, unsubscribe func(), err error) {
	changed := make(chan struct{}, 1)
	var all []*nats.Subscription
	unsubscribe = func() {
		for _, sub := range all {
			_ = sub.Unsubscribe() // it fails only if the connection is closed
		}
	}
	for _, subject := range []string{
		server.JSAdvisoryConsumerCreatedPre, server.JSAdvisoryConsumerDeletedPre, server.JSAdvisoryConsumerPausePre,
		jetstream.DefaultAPIPrefix + "CONSUMER.CREATE", jetstream.DefaultAPIPrefix + "CONSUMER.DURABLE.CREATE",
	} {
		sub, err := r.JetStream.Conn().Subscribe(subject+"."+r.Name+".>", func(*nats.Msg) {
			select {
			case changed <- struct{}{}:
			default:
			}
		})
		if err != nil {
			unsubscribe()
			return nil, nil, err
		}
		all = append(all, sub)
	}
	return changed, unsubscribe, nil
}

// run calls sync after each change, until ctx ends.
func (r *recorder) run(ctx context.Context, changed <-chan struct{}) {
	for failures := 0; sleep.For(ctx, saveDelay); {
		size, err := r.sync(ctx)
		wait := recheckInterval
		switch {
		case err == nil:
			failures = 0
			sleep.For(ctx, time.Duration(size)*time.Second/saveRate)
		case ctx.Err() == nil:
			if failures == quietFailures && errors.Is(err, sdk.CodeNoAuth) {
				r.log.Info("the settings of durable NATS consumers are not saved while this frontend lacks the identity frontend:nats")
			} else if failures == quietFailures {
				r.log.Warn("the settings of durable NATS consumers cannot be saved or restored; Grove retries", "error", err)
			}
			wait = saveDelay << min(failures, 6)
			failures++
		}
		select {
		case <-changed:
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
}

// sync declares the saved consumers if the stream is replaced, and then saves the stream's consumers. It returns the size of
// their record.
func (r *recorder) sync(ctx context.Context) (size int, err error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	status, err := r.Host.Status(ctx)
	if err != nil {
		return 0, err
	}
	if path := r.pathOf(r.ID, r.Name, status); path != r.path {
		r.path = ""
		r.node, r.saved, err = r.read(ctx, path)
		if err != nil {
			return 0, err
		}
		r.path = path
	}
	now, err := r.list(ctx)
	if err != nil {
		return 0, err
	}
	replaced := r.saved.isReplacedBy(now.info)
	if replaced && isRecent(now.info) {
		err = r.redeclare(ctx, now)
		if err == nil {
			now, err = r.list(ctx)
		}
		if err == nil {
			err = r.noteLosses(ctx, now)
		}
		if err != nil {
			return 0, err
		}
	}
	// The node hides only what NATS hides.
	private := status.HasAccounts || !r.IsOpen()
	same := maps.EqualFunc(now.durables, r.saved.Consumers, func(a, b savedConsumer) bool {
		return a.Created.Equal(b.Created) && bytes.Equal(a.Config, b.Config)
	})
	if replaced || !same || len(now.durables) > 0 && private != r.node.Private {
		err = r.write(ctx, now, private)
	}
	if err == nil && now.silent > 0 {
		err = fmt.Errorf("%d consumers do not answer", now.silent)
	}
	return len(r.node.Data), err
}

// inventory describes a stream and its consumers.
type inventory struct {
	info     *jetstream.StreamInfo
	names    map[string]bool // of all consumers
	durables map[string]savedConsumer
	silent   int // the consumers whose settings are unknown
}

// list reads the consumers. A consumer without a leader keeps its saved settings.
func (r *recorder) list(ctx context.Context) (now inventory, err error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := r.JetStream.Stream(ctx, r.Name)
	if err != nil {
		return now, err
	}
	answers, err := listConsumers(ctx, stream)
	if err != nil {
		return now, err
	}
	now.names, err = listNames(ctx, stream)
	if err != nil {
		return now, err
	}
	now.durables = map[string]savedConsumer{}
	unanswered := maps.Clone(now.names)
	for _, c := range answers {
		delete(unanswered, c.Name)
		if c.Config.Durable != "" && now.names[c.Name] {
			now.durables[c.Name] = savedFormOf(c)
		}
	}
	for name := range unanswered {
		if c, saved := r.saved.Consumers[name]; saved {
			now.durables[name] = c
		} else {
			now.silent++
		}
	}
	r.fit(now.durables)
	now.info, err = stream.Info(ctx) // last, or the consumers of a stream that was just replaced would count as deleted
	return now, err
}

// fit removes the consumers that exceed the size of a record.
func (r *recorder) fit(all map[string]savedConsumer) {
	limit := maxSharedRecord
	if r.ID != 0 {
		limit = maxAccountRecord
	}
	dropped := dropLargest(all, limit)
	if len(dropped) > r.dropped {
		r.log.Warn("a backup will lack some durable NATS consumers, because their settings are too large",
			"consumers", len(dropped), "largest", dropped[len(dropped)-1], "limit", limit)
	}
	r.dropped = len(dropped)
}

func (r *recorder) write(ctx context.Context, now inventory, private bool) (err error) {
	r.saved = savedStream{FirstSeq: now.info.Config.FirstSeq, Saved: time.Now().UTC(), Consumers: now.durables}
	if now.info.Created.After(r.saved.Saved) { // by the clock of another member
		r.saved.Saved = now.info.Created
	}
	r.node.Private = private
	r.node.Data, err = json.Marshal(r.saved)
	if err == nil {
		r.node, err = r.Host.WriteRecord(ctx, r.path, r.node)
	}
	if err != nil {
		r.path = ""
	}
	return err
}
