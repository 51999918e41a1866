package publisher

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// foreignWarningInterval is the shortest time between two warnings about foreign messages.
const foreignWarningInterval = time.Minute

// Target is a JetStream stream to publish to.
type Target struct {
	Conn   *nats.Conn
	Sender Sender // reaches the same server as Conn
	Stream jetstream.Stream
	Signer message.Signer
	Shared bool // other programs may publish to the stream
	Term   Term // nil unless the stream is embedded
}

// Term connects an attempt with the other members that could publish to an embedded stream.
type Term interface {
	// Life returns a context that ends when another member publishes. No answer to a batch is awaited then.
	Life() context.Context
	// Heard reports whether plain subscribers may have heard the message, or a later one.
	Heard(msg *message.Message) bool
	// Announce returns nil if plain subscribers may hear the messages up to a position.
	Announce(at message.Position) error
	// AvoidGap returns an error if another member is to publish the changes after one zxid and up to another.
	AvoidGap(ctx context.Context, after, upTo int64) error
}

// IsOvertaken reports whether an attempt has ended because another message was stored first. That needs no attention:
// either another publisher has stored the same change, or the message is foreign and the next attempt skips it.
func IsOvertaken(err error) bool { return errors.Is(err, errBehind) || jsapi.IsConflict(err) }

// RunStream publishes to a stream until ctx ends or something fails, and returns how many messages were stored. When a
// foreign message takes the sequence number of one of its own, it finds the end of the stream again and continues there.
func (p *Publisher) RunStream(ctx context.Context, c Config, t Target) (stored int, err error) {
	if c.wasCut() {
		if err := renumberIfEmpty(ctx, t, c.Login != nil); err != nil {
			return 0, err
		}
	}
	stop, err := p.resumed.watch(ctx, t)
	if err != nil {
		return 0, err
	}
	defer stop()
	var share *subjectShare
	if c.Subjects != nil {
		share = c.Subjects.join()
		defer share.leave()
		stop, err := answerUsage(t.Conn, share)
		if err != nil {
			return 0, err
		}
		defer stop()
	}
	name := t.Stream.CachedInfo().Config.Name
	reader := tailReader{stream: t.Stream, signer: t.Signer, foundForeign: func(n, last uint64) { p.countForeign(ctx, c, name, n, last) }}
	end, err := reader.findTail(ctx)
	original := t // the loop may set t.Shared
	p.laggards.begin(t, err == nil && !end.position.EndsTransaction())
	exempt := exemptionOf(t.Stream.CachedInfo())
	for err == nil {
		f := p.newFollower(c, jsapi.MessageLimit(t.Conn, t.Stream.CachedInfo().Config))
		f.position, f.term, f.laggards = end.position, t.Term, &p.laggards
		f.resumed, f.share, f.exemption, f.purges.tell = &p.resumed, share, exempt, f.tellExposed
		f.refreshLimit = func(ctx context.Context, previous int) int {
			return jsapi.RefreshMessageLimit(ctx, t.Conn, t.Stream, previous)
		}
		f.readAudience = audienceReader{stream: t.Stream, signer: t.Signer, prefix: c.Format.Prefix}.read
		if err := checkMessageLimit(f.Format, name); err != nil {
			return stored, err
		}
		var a *appender
		if a, err = newAppender(t, end.last, func(last uint64) (uint64, error) { return reader.skipForeign(ctx, last) }); err != nil {
			return stored, err
		}
		if a.linkage == unlinked {
			p.warnUnlinked.Do(func() {
				c.Log.Warn("the replicated stream takes one message at a time, which is slow: allow fast batches, see 'grove manual nats-reference'", "stream", name)
			})
		}
		if OwesSnapshot(t.Stream.CachedInfo()) {
			f.owed = &original
		}
		n, failure := runPipeline(ctx, f, a, removalAt(end, original, c.Filter))
		a.close()
		stored += n
		duplicate := errors.Is(failure, errDuplicateID)
		if !duplicate && !IsOvertaken(failure) {
			return stored, failure
		}
		t.Shared = t.Shared || duplicate
		if end, err = reader.findTail(ctx); err == nil && end.foreign == 0 && !duplicate {
			return stored, failure // another publisher was faster
		}
	}
	return stored, err
}

// runPipeline runs a follower with a new pipeline as its sink, and returns how many messages were stored. It returns only
// when its last batch is answered.
func runPipeline(ctx context.Context, f *follower, a *appender, removed removal) (stored int, err error) {
	if err := checkHistory(ctx, f.Host, f.position.Zxid); err != nil {
		return 0, err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	pipe := newPipeline(a, f.counters, fail)
	f.sink = pipe
	err = f.handleRemoval(ctx, removed)
	if err == nil && f.owed != nil {
		err = f.publishOwedGap(ctx, *f.owed)
	}
	if err == nil {
		err = f.run(ctx)
	}
	pipe.close()
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return pipe.stored, err
}

// countForeign counts and logs n foreign messages at the end of the stream, which has the sequence number last.
func (p *Publisher) countForeign(ctx context.Context, c Config, stream string, n, last uint64) {
	added := p.counters.addForeign(n, last)
	if added == 0 {
		return
	}
	level := slog.LevelDebug
	if p.lastWarning.IsZero() || time.Since(p.lastWarning) >= foreignWarningInterval {
		level, p.lastWarning = slog.LevelWarn, time.Now()
	}
	c.Log.Log(ctx, level, "other programs publish to the stream, and their messages are ignored: do not let them publish there, "+
		"and give all members the same nats.secret",
		"stream", stream, "subjects", c.Format.Prefix+".>", "messages", added, "last", last)
}
