package token

import (
	"context"
	"fmt"
	"maps"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

// metadataReach is the key in a stream's metadata for the digest of the rights with which it was last published.
const metadataReach = "grove.reach"

// Note records the rights of a turn in a stream, and that it is owed a snapshot if they may have grown. Only the process
// that has had the former rights can tell that they have merely shrunk. Call it before the publisher sends a message.
func (t Turn) Note(ctx context.Context, js jetstream.JetStream, stream jetstream.Stream) error {
	info, err := jsapi.StreamInfo(ctx, stream) // another member may have published since it was opened
	if err != nil {
		return err
	}
	if noted, last := info.Config.Metadata[metadataReach], t.carrier.last; noted != t.reach.digest() {
		err = note(ctx, js, info, t.reach.digest(), noted != last.digest() || t.reach.exceeds(last))
	}
	if err == nil {
		t.carrier.last = t.reach
	}
	return err
}

// Forget prepares a stream for a publisher without a token. If one with a token has filled it, it is owed a snapshot.
func Forget(ctx context.Context, js jetstream.JetStream, stream jetstream.Stream) error {
	info, err := jsapi.StreamInfo(ctx, stream) // another member may have published since it was opened
	if err != nil || info.Config.Metadata[metadataReach] == "" {
		return err
	}
	return note(ctx, js, info, "", true)
}

// note writes the digest and the debt in one update, so that no failure can separate them.
func note(ctx context.Context, js jetstream.JetStream, info *jetstream.StreamInfo, digest string, widened bool) error {
	config := info.Config
	config.Metadata = maps.Collect(maps.All(config.Metadata))
	if config.Metadata[metadataReach] = digest; digest == "" {
		delete(config.Metadata, metadataReach)
	}
	if widened && info.State.LastSeq > 0 { // an empty stream starts at the beginning of the change log
		config = publisher.OweSnapshot(config)
	}
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	updated, err := js.UpdateStream(ctx, config)
	switch {
	case err != nil:
		return fmt.Errorf("stream %s: note the rights of the token in its metadata: %w", config.Name, err)
	case updated.CachedInfo().Config.Metadata[metadataReach] != digest:
		return fmt.Errorf("%w: %s keeps no metadata, so a token needs NATS 2.10", jsapi.ErrUnusable, config.Name)
	}
	return nil
}
