package publisher

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// UnusedSequence returns a sequence number above those of all earlier streams: the time in microseconds, which passes faster
// than a stream stores messages. It stays below 2^53, up to which JavaScript counts exactly.
func UnusedSequence() uint64 { return uint64(min(max(time.Now().UnixMicro(), 1), 1<<53-1<<48)) }

// IsUsed reports whether a stream has ever stored a message.
func IsUsed(info *jetstream.StreamInfo) bool {
	return info.State.LastSeq >= max(info.Config.FirstSeq, 1)
}

// renumberIfEmpty lets a stream whose repair has left no message continue above its former numbers. Its consumers would
// otherwise wait beyond its end.
func renumberIfEmpty(ctx context.Context, t Target) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	info, err := t.Stream.Info(ctx)
	if err != nil || info.State.Msgs > 0 {
		return err
	}
	js, err := jetstream.New(t.Conn)
	if err != nil {
		return err
	}
	config := info.Config
	config.FirstSeq = max(UnusedSequence(), info.State.LastSeq+1)
	if info.State.Consumers > 0 && !isOwed(info) { // a new mark ends the attempt
		config = OweSnapshot(config)
	}
	err = t.Stream.Purge(ctx, jetstream.WithPurgeSequence(config.FirstSeq))
	if err == nil {
		_, err = js.UpdateStream(ctx, config)
	}
	if err != nil {
		return fmt.Errorf("renumber the repaired stream: %w", err)
	}
	return nil
}
