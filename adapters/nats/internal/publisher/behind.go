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
	behindMemory   = 7 * 24 * time.Hour // for which the stream keeps such a key
	maxBehindBytes = 60 << 10           // of those keys and their values; all metadata of a stream can have 128 KiB
	namesPerGap    = 32                 // consumers that one gap names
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
	f.laggards.noteBehind(ctx, behind...)
	return nil
}

// noteBehind records in an embedded stream that some consumers have fallen behind now. After a failure, the next look
// tries again.
func (l *laggards) noteBehind(ctx context.Context, consumers ...string) {
	l.unnoted = slices.Compact(slices.Sorted(slices.Values(append(l.unnoted, consumers...))))
	if l.target.Shared || len(l.unnoted) == 0 {
		l.unnoted = nil
		return
	}
	if l.noteSilence.lasts() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout(l.target))
	defer cancel()
	_, err := jsapi.ChangeStream(ctx, l.target.Conn, l.target.Stream.CachedInfo().Config.Name, l.addNotes)
	l.noteSilence.note(err)
	if err == nil {
		l.unnoted = nil
	}
}

// addNotes adds the missing notes to a stream's metadata. It removes the expired notes, and those of deleted consumers.
// Only a look of this attempt shows which consumers exist.
func (l *laggards) addNotes(info *jetstream.StreamInfo) error {
	const noteBytes = len(metadataBehind) + len(time.RFC3339Nano) // without the name
	metadata, room := info.Config.Metadata, maxBehindBytes
	for key := range metadata {
		name, isNote := strings.CutPrefix(key, metadataBehind)
		switch {
		case !isNote:
		case FellBehind(info, name).IsZero(), !l.lookedAt.IsZero() && l.unlisted == 0 && l.consumers[name] == nil:
			delete(metadata, key)
		default:
			room -= noteBytes + len(name)
		}
	}
	for _, name := range l.unnoted {
		if metadata[metadataBehind+name] == "" {
			room -= noteBytes + len(name)
			if room < 0 {
				continue
			}
		}
		metadata[metadataBehind+name] = time.Now().UTC().Format(time.RFC3339Nano)
	}
	return nil
}
