package publisher

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"math"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// A running nats-server skips a damaged message when it delivers. So a subscriber may have missed a change although the
// repaired stream is complete, and Grove owes it a gap. The member that has found the damage notes that in the stream's
// metadata, because another member may be the publisher.
const metadataOwed = "grove.gap" // a random mark, until the stream has that gap

var errOwed = errors.New("the subscribers must be told of a gap")

// IsOwed reports whether an attempt has ended because of [UntilOwed].
func IsOwed(err error) bool { return errors.Is(err, errOwed) }

// OweSnapshot returns a configuration with a new mark. The stream's publisher then adds a gap and a snapshot.
// A late update can drop the mark, so use [Debts] unless the stream is new, or the caller would notice that.
func OweSnapshot(config jetstream.StreamConfig) jetstream.StreamConfig {
	config.Metadata = maps.Collect(maps.All(config.Metadata))
	config.Metadata[metadataOwed] = rand.Text()
	return config
}

// readConfig asks for the configuration of a stream.
func readConfig(ctx context.Context, js jetstream.JetStream, name string) (jetstream.StreamConfig, error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := js.Stream(ctx, name)
	if err != nil {
		return jetstream.StreamConfig{}, err
	}
	return stream.CachedInfo().Config, nil
}

// clearMark removes the mark whose gap is published. It returns errOwed if the stream has a newer one.
func clearMark(ctx context.Context, js jetstream.JetStream, name, published string) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	_, err := jsapi.ChangeStream(ctx, js.Conn(), name, func(info *jetstream.StreamInfo) error {
		if OwesSnapshot(info) && info.Config.Metadata[metadataOwed] != published {
			return errOwed
		}
		delete(info.Config.Metadata, metadataOwed)
		return nil
	})
	if err != nil {
		return fmt.Errorf("stream %s: %w", name, err)
	}
	return nil
}

// OwesSnapshot reports whether a stream is marked for a gap and a snapshot.
func OwesSnapshot(info *jetstream.StreamInfo) bool { return info.Config.Metadata[metadataOwed] != "" }

// Mark returns the mark of the gap that a stream is owed, or "".
func Mark(config jetstream.StreamConfig) string { return config.Metadata[metadataOwed] }

// UntilOwed returns a context that ends when another member marks the stream. The next attempt then publishes the gap. The
// caller opens the stream afterwards.
func UntilOwed(ctx context.Context, js jetstream.JetStream, name string) (_ context.Context, stop func(), err error) {
	return UntilUpdate(ctx, js, name, func(jetstream.StreamConfig) bool { return false })
}

// UntilUpdate works like [UntilOwed], and also ends with an update of the stream that matters.
func UntilUpdate(ctx context.Context, js jetstream.JetStream, name string, matters func(jetstream.StreamConfig) bool) (context.Context, func(), error) {
	known, _ := readConfig(ctx, js, name) // the attempt publishes this mark's gap; after an error each mark counts as new
	ctx, cancel := context.WithCancelCause(ctx)
	updates, err := js.Conn().Subscribe(server.JSAdvisoryStreamUpdatedPre+"."+name, func(*nats.Msg) {
		config, err := readConfig(ctx, js, name)
		for err != nil && sleep.For(ctx, jsapi.MaxRetryDelay) { // no second advisory tells of this update
			config, err = readConfig(ctx, js, name)
		}
		mark := config.Metadata[metadataOwed]
		if err == nil && (mark != "" && mark != known.Metadata[metadataOwed] || matters(config)) {
			cancel(errOwed)
		}
	})
	if err != nil {
		cancel(nil)
		return nil, nil, err
	}
	return ctx, func() { cancel(nil); _ = updates.Unsubscribe() }, nil // it fails only if the connection is closed
}

// publishOwedGap catches up with the change log, and publishes a gap and a snapshot. Catching up comes first, so that the
// gap follows the last message that a subscriber can have seen before the repair.
func (f *follower) publishOwedGap(ctx context.Context, t Target) error {
	config := t.Stream.CachedInfo().Config
	err := f.finishSnapshot(ctx)
	if err != nil {
		return err
	}
	f.audience = nil
	if err = f.catchUp(ctx, math.MaxInt64); err == nil {
		err = f.repeatNodes(ctx, config)
	}
	if compacted, ok := errors.AsType[*sdk.CompactedError](err); ok {
		err = f.bridgeGap(ctx, compacted.Floor)
	}
	if err == nil {
		err = f.awaitStored(ctx)
	}
	if err != nil {
		return err
	}
	js, err := jetstream.New(t.Conn)
	if err != nil {
		return err
	}
	return clearMark(ctx, js, config.Name, config.Metadata[metadataOwed])
}

// catchUp publishes the transactions that the change log has now, up to a zxid.
func (f *follower) catchUp(ctx context.Context, until int64) error {
	status, err := f.Host.Status(ctx)
	if err != nil {
		return err
	}
	want := f.Filter.Following(f.position.ResumeAfter())
	want.Details = f.Format.Details
	var failure error
	err = treeclient.ReadLog(ctx, f.Host, want, min(status.Last, until), func(txn *sdk.Transaction) bool {
		f.Filter.Trim(txn)
		if failure = f.resume(ctx, txn, false); failure == nil {
			failure = f.sink.checkpoint(ctx, f.position)
		}
		return failure == nil
	})
	return errors.Join(err, failure)
}

// repeatNodes publishes a gap from 0, and a snapshot or the part of it that the stream's mark asks for. It first publishes
// the changes up to the snapshot, or the gap would hide them.
func (f *follower) repeatNodes(ctx context.Context, config jetstream.StreamConfig) (err error) {
	snapshot, err := f.openSnapshot(ctx)
	if snapshot == nil {
		if err != nil {
			return err
		}
		return f.gapFromStart(ctx, f.position.Zxid) // finishSnapshot walks the tree
	}
	defer func() { err = errors.Join(err, snapshot.Close()) }()
	if err := f.catchUp(ctx, snapshot.Zxid()); err != nil {
		return err
	}
	f.findAudience(ctx)
	if f.GainOf != nil && f.audience.acceptsGain && !f.hasSkipped {
		if gain := f.GainOf(config); gain != nil {
			return f.publishGain(ctx, snapshot, gain)
		}
	}
	if err := f.gapFromStart(ctx, snapshot.Zxid()); err != nil {
		return err
	}
	return f.publishSnapshot(ctx, snapshot)
}

func (f *follower) gapFromStart(ctx context.Context, zxid int64) error {
	f.findAudience(ctx)
	f.counters.gaps.Add(1)
	f.Log.Warn("subscribers may lack changes that the stream does not have: it gets a gap", "to", fmt.Sprintf("%#x", zxid), "snapshot", f.Snapshots)
	f.position.Zxid = 0
	return f.sendGap(ctx, zxid, f.Snapshots)
}
