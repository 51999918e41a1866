package rights

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

// Stream is a stream with what its publisher uses to write to it.
type Stream struct {
	publisher.Target
	JetStream jetstream.JetStream
	Format    message.Format
}

// Apply does what [Decide] says, and returns the stream's configuration. Call it before the publisher sends a message.
//
// It stores the version and the mark of the gap in one update, after the purge. So a failure or a late update that takes
// the mark also takes the version, and the next call decides the same.
func Apply(ctx context.Context, s Stream, last *Record, now Record) (none jetstream.StreamConfig, err error) {
	info, err := jsapi.StreamInfo(ctx, s.Stream) // another member may have published since it was opened
	if err != nil {
		return none, err
	}
	stored := Stored(info.Config)
	d := Decide(stored, last, now)
	covered, same := storedCoverage(info.Config), stored.digest == now.Version.digest
	if !d.Gap && same && (covered != nil || now.coverage().encode() == "") {
		return info.Config, nil
	}
	if same || last != nil && stored != last.Version { // the paths do not explain the gap
		covered = nil
	}
	covered = covered.afterForfeit(d.forfeited, now)
	used := publisher.IsUsed(info) // an empty stream starts at the beginning of the change log
	if used && d.purge {
		p := purge{stream: s.Stream, prefix: s.Format.Prefix, record: now, forfeited: d.forfeited}
		if err := p.run(ctx, func(filters []string) error { return s.preparePurge(ctx, filters) }); err != nil {
			return none, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	config := info.Config
	updated, err := jsapi.ChangeStream(ctx, s.JetStream.Conn(), config.Name, func(info *jetstream.StreamInfo) error {
		config = now.storeIn(info.Config, covered, used && d.Gap)
		info.Config = config
		return nil
	})
	switch {
	case err != nil:
		return none, fmt.Errorf("stream %s: note its rights in its metadata: %w", config.Name, err)
	case now.external && Stored(updated.CachedInfo().Config) != now.Version:
		return none, fmt.Errorf("%w: %s keeps no metadata, so a token needs NATS 2.10", jsapi.ErrUnusable, config.Name)
	}
	return config, nil
}

// preparePurge keeps the stream's position, and removes its coverage. If the publisher failed after the purge and the right
// returned, that coverage would still include the purged nodes.
func (s Stream) preparePurge(ctx context.Context, filters []string) error {
	_, err := jsapi.ChangeStream(ctx, s.JetStream.Conn(), s.Stream.CachedInfo().Config.Name, func(info *jetstream.StreamInfo) error {
		delete(info.Config.Metadata, metadataCoverage)
		return nil
	})
	if err != nil {
		return fmt.Errorf("prepare the purge: %w", err)
	}
	return publisher.Anchor(ctx, s.Target, s.Format, filters)
}
