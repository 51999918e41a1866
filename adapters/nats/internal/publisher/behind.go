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

// metadataBehind, followed by the name of a consumer, is the key in a stream's metadata for the time at which that
// consumer may last have missed changes.
const metadataBehind = "grove.behind."

const (
	behindMemory   = 7 * 24 * time.Hour // for which the stream keeps such a key
	maxBehindBytes = 60 << 10           // of those keys and their values; all metadata of a stream can have 128 KiB
	refusalPause   = 5 * time.Minute    // between the tries to update an external stream, after several have failed
	namesPerGap    = 32                 // consumers that one gap names
)

// FellBehind returns when a consumer may last have missed changes, or the zero time.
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

// noteUntold notes a loss for the consumers of the audience that receive no gap.
func (f *follower) noteUntold(ctx context.Context) {
	if len(f.audience.untold) > 0 {
		f.laggards.noteBehind(ctx, f.audience.untold...)
	}
}

// takesNotes reports whether Grove has created the stream, or its operator lets Grove write to its metadata.
func (t Target) takesNotes() bool {
	config := t.Stream.CachedInfo().Config
	_, allowed := config.Metadata[metadataPlaces]
	return !t.Shared || allowed || config.Description == streamDescription
}

// noteBehind records in the stream that some consumers have fallen behind now. After a failure, the next look
// tries again.
func (l *laggards) noteBehind(ctx context.Context, consumers ...string) {
	l.unnoted = slices.Compact(slices.Sorted(slices.Values(append(l.unnoted, consumers...))))
	if len(l.unnoted) == 0 || !l.target.takesNotes() {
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
	} else if l.target.Shared && l.noteSilence.pause == longestSilence {
		l.noteSilence.until = time.Now().Add(refusalPause) // NATS does not answer a user without the permission, and publishing waits
	}
}

// addNotes adds the missing notes to a stream's metadata, and removes those of deleted consumers.
// Only a look of this attempt shows which consumers exist.
func (l *laggards) addNotes(info *jetstream.StreamInfo) error {
	maps.DeleteFunc(info.Config.Metadata, func(key, _ string) bool {
		name, isNote := strings.CutPrefix(key, metadataBehind)
		return isNote && !l.lookedAt.IsZero() && l.unlisted == 0 && l.consumers[name] == nil
	})
	NoteLoss(info, time.Now(), l.unnoted)
	return nil
}

// NoteLoss writes to a stream's metadata that some consumers may have missed changes at a time. It removes expired notes.
func NoteLoss(info *jetstream.StreamInfo, at time.Time, consumers []string) {
	const noteBytes = len(metadataBehind) + len(time.RFC3339Nano) // without the name
	metadata, room := info.Config.Metadata, maxBehindBytes
	for key := range metadata {
		name, isNote := strings.CutPrefix(key, metadataBehind)
		switch {
		case !isNote:
		case FellBehind(info, name).IsZero():
			delete(metadata, key)
		default:
			room -= noteBytes + len(name)
		}
	}
	for _, name := range consumers {
		if metadata[metadataBehind+name] == "" {
			room -= noteBytes + len(name)
			if room < 0 {
				continue
			}
		}
		if at.After(FellBehind(info, name)) { // the clocks of the members differ
			metadata[metadataBehind+name] = at.UTC().Format(time.RFC3339Nano)
		}
	}
}
