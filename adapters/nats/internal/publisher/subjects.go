package publisher

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/sdk"
)

// NATS keeps each different subject of a stream in memory, and has no limit for them. A limit of messages would also shorten
// the streams that have few subjects. So the publisher drops the oldest messages when the subjects take too much.

const (
	countsPerLimit = 16 // the publisher counts the subjects so often while it publishes enough to reach the limit
	dropsPerStream = 8  // it drops this fraction of the messages at a time, or less with an exemption
)

// SubjectCost returns about how many bytes of memory NATS needs for a subject of this length, in the indexes of its stream
// and of its block.
func SubjectCost(length int) int64 { return 160 + 2*int64(length) }

// subjectMeter estimates the memory of a stream's subjects, of which NATS tells only the number.
type subjectMeter struct {
	counted   bool
	uncounted int64 // the cost of the subjects that were sent since the last count

	// The sums for the mean length of the recent subjects. It weighs each by its length, so that many repeats of short
	// subjects do not hide the long ones.
	lengths, squares int64
}

func (m *subjectMeter) add(subject string) {
	n := int64(len(subject))
	m.uncounted, m.lengths, m.squares = m.uncounted+SubjectCost(len(subject)), m.lengths+n, m.squares+n*n
}

// cost returns the memory of so many subjects. A few long ones at the start of an attempt do not skew the estimate.
func (m *subjectMeter) cost(subjects uint64) int64 {
	mean := m.squares / max(m.lengths, 1)
	return int64(subjects) * SubjectCost(int(min(mean, countsPerLimit*m.lengths/max(int64(subjects), 1))))
}

// noteCount begins the next interval, and lets the earlier subjects fade.
func (m *subjectMeter) noteCount() {
	*m = subjectMeter{counted: true, lengths: m.lengths - m.lengths/countsPerLimit, squares: m.squares - m.squares/countsPerLimit}
}

// limitSubjects drops the oldest messages while the subjects exceed their share of Config.Subjects, between two
// transactions.
func (f *follower) limitSubjects(ctx context.Context) error {
	if f.share == nil || !f.position.EndsTransaction() || f.subjects.counted && !f.share.isDue(f.subjects.uncounted) {
		return nil
	}
	defer f.subjects.noteCount()
	if err := f.awaitStored(ctx); err != nil {
		return err
	}
	for last := f.laggards.last; ; {
		info, err := jsapi.StreamInfo(ctx, f.laggards.target.Stream)
		if err != nil {
			return err
		}
		charged := f.exemption.charged(info.State)
		used := f.subjects.cost(charged)
		limit := f.share.report(used)
		f.recordSubjects(ctx, info)
		if used <= limit {
			return nil
		}
		// The last message has the position. The loop must also end before the gaps that it adds.
		keep := info.State.FirstSeq + info.State.Msgs*charged/info.State.NumSubjects/dropsPerStream
		if keep == info.State.FirstSeq || keep >= last {
			return nil
		}
		dropped, err := f.dropBefore(ctx, keep, used > limit/4*5)
		if !dropped {
			return err
		}
	}
}

// dropBefore purges the messages before a sequence number, unless NATS does not name the consumers. Those that need one of
// the messages get their gap first, so no failure loses it. Unless it is urgent, it also needs an answer of each consumer.
func (f *follower) dropBefore(ctx context.Context, keep uint64, urgent bool) (dropped bool, err error) {
	l := f.laggards
	err = l.look(ctx)
	if err != nil || l.unlisted != 0 {
		return false, err
	}
	for _, c := range l.consumers {
		if c.needs == 0 && !urgent {
			return false, nil
		}
	}
	for _, c := range l.consumers {
		if c.needs != 0 && c.needs < keep { // a later look marks one that has not answered yet
			c.behind, l.found = true, true
		}
		l.unsure = l.unsure || c.needs == 0
	}
	if err := f.tellLaggards(ctx); err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	if err := l.target.Stream.Purge(ctx, jetstream.WithPurgeSequence(keep)); err != nil {
		return false, fmt.Errorf("drop the oldest messages: %w", err)
	}
	return true, nil
}

// nextOrRecount is like nextOrResumed, but also returns when the stream must shrink for others.
func (f *follower) nextOrRecount(ctx context.Context, feed sdk.Feed, dst []sdk.Transaction) (int, error) {
	if f.share == nil || !f.position.EndsTransaction() {
		return f.nextOrResumed(ctx, feed, dst)
	}
	waiting, cancel := f.share.untilRecount(ctx)
	defer cancel()
	n, err := f.nextOrResumed(waiting, feed, dst)
	if errors.Is(err, waiting.Err()) && ctx.Err() == nil {
		return n, nil
	}
	return n, err
}

const (
	usageSubject = "_GROVE_INBOX.subjects.usage" // in the NATS account of a stream; no client can use it
	usageTimeout = time.Second
)

// answerUsage answers the requests of SubjectUsage until stop is called.
func answerUsage(conn *nats.Conn, share *subjectShare) (stop func(), err error) {
	sub, err := conn.Subscribe(usageSubject, func(m *nats.Msg) {
		if m.Subject == usageSubject { // a client can have the stream's messages sent here
			_ = m.Respond(fmt.Append(nil, share.usage())) // the member asks again
		}
	})
	return func() { _ = sub.Unsubscribe() }, err // fails only if the connection is closed
}

// SubjectUsage asks the publisher of an embedded stream which fraction of their memory the subjects take. It returns 0 if
// no publisher with a limit answers.
func SubjectUsage(ctx context.Context, conn *nats.Conn) float64 {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	answer, err := conn.RequestWithContext(ctx, usageSubject, nil)
	if err != nil {
		return 0
	}
	usage, _ := strconv.ParseFloat(string(answer.Data), 64) // returns 0 for another text
	return usage
}
