package publisher

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// metadataBehind, followed by the name of a consumer, is the key in an embedded stream's metadata for the time at which that
// consumer has last fallen behind.
const metadataBehind = "grove.behind."

const (
	behindMemory = 7 * 24 * time.Hour // for which the stream keeps such a key
	maxBehind    = 200                // keys of a stream
	namesPerGap  = 32                 // consumers that one gap names
)

// FellBehind returns when a consumer has last fallen behind an embedded stream, or the zero time.
func FellBehind(stream *jetstream.StreamInfo, consumer string) time.Time {
	at, err := time.Parse(time.RFC3339, stream.Config.Metadata[metadataBehind+consumer])
	if err != nil || time.Since(at) > behindMemory {
		return time.Time{}
	}
	return at
}

// next reads from a feed. It returns no transaction when it is time to look at the consumers.
func (f *follower) next(ctx context.Context, feed sdk.Feed, dst []sdk.Transaction) (int, error) {
	if !f.laggards.isStale() {
		return feed.Next(ctx, dst)
	}
	waiting, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	n, err := feed.Next(waiting, dst)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return n, nil
	}
	return n, err
}

// watchLaggards looks at the consumers if that is due; see laggards.isDue.
func (f *follower) watchLaggards(ctx context.Context, coming int) error {
	if !f.laggards.isDue(coming) {
		return nil
	}
	if err := f.awaitStored(ctx); err != nil {
		return err
	}
	return f.laggards.look(ctx)
}

// tellLaggards publishes a gap for the consumers that have fallen behind the stream, between two transactions. No snapshot
// follows, because it would push more messages out.
func (f *follower) tellLaggards(ctx context.Context) error {
	if f.laggards == nil || !f.laggards.found || !f.position.EndsTransaction() {
		return nil
	}
	if err := f.awaitStored(ctx); err != nil { // only the start of a batch can be quiet
		return err
	}
	behind, first := f.laggards.marked(), f.laggards.last+1
	if len(behind) == 0 { // they were deleted
		f.laggards.unmark(first)
		return nil
	}
	bySubject := map[string][]string{}
	for _, name := range behind {
		if subject, ok := message.GapSubjectOf(f.Format.Prefix, f.laggards.consumers[name].filters); ok {
			bySubject[subject] = append(bySubject[subject], name)
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(bySubject)) {
		for names := range slices.Chunk(bySubject[subject], namesPerGap) {
			if err := f.send(f.Format.GapFor(names, subject, f.position.Zxid), 0); err != nil {
				return err
			}
		}
	}
	if err := f.awaitStored(ctx); err != nil { // the next attempt still has the marks
		return err
	}
	f.laggards.unmark(first)
	f.Log.Warn("NATS consumers have fallen behind the stream, which drops changes that they have not read", "consumers", behind)
	if t := f.laggards.target; !t.Shared {
		noteBehind(ctx, t, behind)
	}
	return nil
}

// noteBehind records the consumers for the status, unless the stream has noted them within the last hour.
func noteBehind(ctx context.Context, t Target, consumers []string) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout(t))
	defer cancel()
	// After a failure, the log still has the names.
	_, _ = jsapi.ChangeStream(ctx, t.Conn, t.Stream.CachedInfo().Config.Name, func(info *jetstream.StreamInfo) error {
		metadata := info.Config.Metadata
		maps.DeleteFunc(metadata, func(key, _ string) bool {
			name, isNote := strings.CutPrefix(key, metadataBehind)
			return isNote && FellBehind(info, name).IsZero()
		})
		for _, name := range consumers {
			if len(metadata) < maxBehind && time.Since(FellBehind(info, name)) > time.Hour {
				metadata[metadataBehind+name] = time.Now().UTC().Format(time.RFC3339Nano)
			}
		}
		return nil
	})
}
