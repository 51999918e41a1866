package publisher

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

const (
	refillDelay = 5 * time.Second // for which a consumer may be beyond the end, because the stream may be filled again
	maxPadding  = 100_000         // messages that bring a repaired stream up to the start of a consumer
	maxGapReads = 32              // gaps among which the publisher looks for one that a reader gets anyway
	maxTold     = 10_000          // readers in follower.told
)

// earlyStart describes the moment at which the publisher has first seen a start beyond the end of the stream.
type earlyStart struct {
	at   time.Time
	zxid int64 // the end of the change log; no reader can have had a later change from this stream
}

// checkResumed checks the starts of the new consumers and answers the requests for gaps, between two transactions.
func (f *follower) checkResumed(ctx context.Context) error {
	if f.resumed == nil || !f.position.EndsTransaction() {
		return nil
	}
	for _, c := range f.resumed.list() {
		if f.awaitsRefill(ctx, c.Config.OptStartSeq) || f.awaitsPull(c) {
			continue
		}
		if err := f.checkStart(ctx, c); err != nil {
			return err
		}
		f.resumed.remove(c)
	}
	return f.answerGapRequests(ctx)
}

// awaitsRefill reports whether a start is beyond the end of a stream that may still get lost messages back.
func (f *follower) awaitsRefill(ctx context.Context, start uint64) bool {
	if start <= f.laggards.last+1 {
		return false
	}
	early, known := f.resumed.earlyStart(start)
	if known {
		return time.Since(early.at) < refillDelay
	}
	status, err := f.Host.Status(ctx)
	if err == nil && status.Serving {
		f.resumed.noteEarlyStart(start, earlyStart{time.Now(), status.Zxid})
	}
	return true
}

// checkStart gives a consumer a gap if its start may be a number of another stream, or one from before a repair.
func (f *follower) checkStart(ctx context.Context, c *jetstream.ConsumerInfo) error {
	start, last, cut := c.Config.OptStartSeq, f.laggards.last, f.wasCut()
	subject, hearsGaps := message.GapSubjectOf(f.Format.Prefix, jsapi.Filters(c.Config))
	if start > last+1 && (!cut || !hearsGaps || start > last+maxPadding) {
		return f.rewind(ctx, c)
	}
	early, wasEarly := f.resumed.earlyStart(start)
	owed := start < f.laggards.target.Stream.CachedInfo().Config.FirstSeq || start > last+1 || cut && !f.told[readerOf(c.Name)]
	if !hearsGaps || !owed && !wasEarly {
		return nil
	}
	if err := f.awaitStored(ctx); err != nil { // only the start of a batch can be quiet
		return err
	}
	if !owed && f.isRefilled(ctx, start-1, early.zxid) {
		return nil
	}
	f.noteTold(c)
	if f.hasGapFor(ctx, c, subject) {
		return nil
	}
	for f.laggards.last+1 < start {
		padding := f.Format.Padding(f.position.Zxid)
		if err := f.watchLaggards(ctx, padding.Bytes()); err != nil {
			return err
		}
		if err := f.send(padding, 0); err != nil {
			return err
		}
	}
	return f.storeGapFor(ctx, subject, c.Name)
}

// storeGapFor adds a gap for some consumers, and waits until the stream has it.
func (f *follower) storeGapFor(ctx context.Context, subject string, consumers ...string) error {
	if err := f.send(f.Format.GapFor(consumers, subject, f.position.Zxid), 0); err != nil {
		return err
	}
	return f.awaitStored(ctx)
}

// noteTold records that an ordered consumer gets a gap. It may resume at every fetch, and one repair needs only one gap.
func (f *follower) noteTold(c *jetstream.ConsumerInfo) {
	if f.told == nil || len(f.told) == maxTold {
		f.told = map[string]bool{}
	}
	if isOrdered(c.Config) && readerOf(c.Name) != c.Name {
		f.told[readerOf(c.Name)] = true
	}
}

// isRefilled reports whether the message with a sequence number is not newer than a zxid.
func (f *follower) isRefilled(ctx context.Context, sequence uint64, zxid int64) bool {
	t := f.laggards.target
	ctx, cancel := context.WithTimeout(ctx, answerTimeout(t))
	defer cancel()
	msg, err := t.Stream.GetMsg(ctx, sequence)
	if err != nil {
		return false
	}
	position, signed := t.Signer.Verify(sequence, msg.Header)
	return signed && position.Zxid <= zxid
}

// hasGapFor reports whether a gap with this subject follows the start of a consumer, and concerns its reader.
func (f *follower) hasGapFor(ctx context.Context, c *jetstream.ConsumerInfo, subject string) bool {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout(f.laggards.target))
	defer cancel()
	isReader := func(name string) bool {
		return name == c.Name || isOrdered(c.Config) && readerOf(name) == readerOf(c.Name)
	}
	from := c.Config.OptStartSeq
	for range maxGapReads {
		msg, err := f.laggards.target.Stream.GetMsg(ctx, from, jetstream.WithGetMsgSubject(subject))
		if err != nil {
			return false
		}
		names := message.GapConsumers(msg.Header)
		if len(names) == 0 || slices.ContainsFunc(names, isReader) {
			return true
		}
		from = msg.Sequence + 1
	}
	return false
}

// isOrdered reports whether a consumer has the settings of an ordered one.
func isOrdered(c jetstream.ConsumerConfig) bool {
	return c.Durable == "" && c.AckPolicy == jetstream.AckNonePolicy
}

// readerOf returns the name of an ordered consumer without the count that nats.go and nats.js raise whenever it resumes.
func readerOf(name string) string {
	end := strings.LastIndexByte(name, '_') + 1
	_, err := strconv.ParseUint(name[end:], 10, 64)
	if end == 0 || err != nil {
		return name
	}
	return name[:end]
}
