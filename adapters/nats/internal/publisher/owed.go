package publisher

import (
	"context"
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
)

// A running nats-server skips a damaged message when it delivers. So a subscriber may have missed a change although the
// repaired stream is complete, and Grove owes it a gap. The member that has found the damage notes that in the stream's
// metadata, because another member may be the publisher.
const metadataOwed = "grove.gap"

var errOwed = errors.New("the subscribers must be told of a gap")

// IsOwed reports whether an attempt has ended because of [UntilOwed].
func IsOwed(err error) bool { return errors.Is(err, errOwed) }

// OweGap makes the publisher of an embedded stream publish a gap and a snapshot after the changes that exist.
func OweGap(ctx context.Context, js jetstream.JetStream, stream string) error {
	return setOwed(ctx, js, stream, true)
}

// OweSnapshot returns the configuration for a stream that begins with a gap. Its publisher adds a gap and a snapshot.
func OweSnapshot(config jetstream.StreamConfig) jetstream.StreamConfig {
	metadata := map[string]string{metadataOwed: "owed"}
	maps.Copy(metadata, config.Metadata)
	config.Metadata = metadata
	return config
}

func setOwed(ctx context.Context, js jetstream.JetStream, name string, owed bool) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := js.Stream(ctx, name)
	if err != nil {
		return fmt.Errorf("stream %s: %w", name, err)
	}
	config := stream.CachedInfo().Config
	config.Metadata = map[string]string{}
	maps.Copy(config.Metadata, stream.CachedInfo().Config.Metadata)
	if delete(config.Metadata, metadataOwed); owed {
		config.Metadata[metadataOwed] = "owed"
	}
	if _, err := js.UpdateStream(ctx, config); err != nil {
		return fmt.Errorf("stream %s: %w", name, err)
	}
	return nil
}

func isOwed(info *jetstream.StreamInfo) bool { return info.Config.Metadata[metadataOwed] != "" }

// UntilOwed returns a context that ends when another member calls [OweGap]. The next attempt then publishes the gap. The
// caller opens the stream afterwards.
func UntilOwed(ctx context.Context, js jetstream.JetStream, name string) (_ context.Context, stop func(), err error) {
	return UntilUpdate(ctx, js, name, func(jetstream.StreamConfig) bool { return false })
}

// UntilUpdate works like [UntilOwed], and also ends with an update of the stream that matters.
func UntilUpdate(ctx context.Context, js jetstream.JetStream, name string, matters func(jetstream.StreamConfig) bool) (context.Context, func(), error) {
	ctx, cancel := context.WithCancelCause(ctx)
	updates, err := js.Conn().Subscribe(server.JSAdvisoryStreamUpdatedPre+"."+name, func(*nats.Msg) {
		asking, done := context.WithTimeout(ctx, jsapi.RequestTimeout)
		defer done()
		if stream, err := js.Stream(asking, name); err == nil && (isOwed(stream.CachedInfo()) || matters(stream.CachedInfo().Config)) {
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
	err := f.finishSnapshot(ctx)
	if err != nil {
		return err
	}
	f.audience = nil
	if err = f.catchUp(ctx, math.MaxInt64); err == nil {
		err = f.repeatAll(ctx)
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
	return setOwed(ctx, js, t.Stream.CachedInfo().Config.Name, false)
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
		if failure = f.resume(ctx, txn, false); failure == nil {
			failure = f.sink.checkpoint(ctx, f.position)
		}
		return failure == nil
	})
	return errors.Join(err, failure)
}

// repeatAll publishes a gap from 0, and a snapshot. It first publishes the changes up to the snapshot, or the gap would
// hide them.
func (f *follower) repeatAll(ctx context.Context) (err error) {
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
	if err := f.gapFromStart(ctx, snapshot.Zxid()); err != nil {
		return err
	}
	return f.publishSnapshot(ctx, snapshot)
}

func (f *follower) gapFromStart(ctx context.Context, zxid int64) error {
	f.findAudience(ctx)
	f.counters.gaps.Add(1)
	f.Log.Warn("subscribers may lack changes that the stream does not have: it gets a gap", "to", zxid, "snapshot", f.Snapshots)
	f.position.Zxid = 0
	return f.sendGap(ctx, zxid, f.Snapshots)
}
