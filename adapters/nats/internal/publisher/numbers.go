package publisher

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// accountSequences is where the numbers of the accounts' streams begin. A restore creates them together with the shared
// stream, so the clock alone would not keep their numbers apart. All stay below 2^53, up to which JavaScript counts exactly.
const accountSequences = 1 << 52

// UnusedSequence returns a sequence number above those of all earlier shared streams: the time in microseconds, which passes
// faster than a stream stores messages.
func UnusedSequence() uint64 {
	return uint64(min(max(time.Now().UnixMicro(), 1), accountSequences-1<<48))
}

// UnusedAccountSequence returns a sequence number above those of all earlier streams, which no shared stream reaches.
func UnusedAccountSequence() uint64 { return accountSequences + UnusedSequence() }

// IsUsed reports whether a stream has ever stored a message.
func IsUsed(info *jetstream.StreamInfo) bool {
	return info.State.LastSeq >= max(info.Config.FirstSeq, 1)
}

// renumberIfEmpty lets a stream whose repair has left no message continue above its former numbers. Its consumers would
// otherwise wait beyond its end.
func renumberIfEmpty(ctx context.Context, t Target, ofAccount bool) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	info, err := t.Stream.Info(ctx)
	if err != nil || info.State.Msgs > 0 {
		return err
	}
	first := max(UnusedSequence(), info.State.LastSeq+1)
	if ofAccount {
		first = max(first, UnusedAccountSequence())
	}
	err = t.Stream.Purge(ctx, jetstream.WithPurgeSequence(first))
	if err == nil {
		_, err = jsapi.ChangeStream(ctx, t.Conn, info.Config.Name, func(info *jetstream.StreamInfo) error {
			info.Config.FirstSeq = first
			if info.State.Consumers > 0 && !OwesSnapshot(info) { // a new mark ends the attempt
				info.Config = OweSnapshot(info.Config)
			}
			return nil
		})
	}
	if err != nil {
		return fmt.Errorf("renumber the repaired stream: %w", err)
	}
	return nil
}
