package consumers

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

const (
	minLossShown = 5 * time.Minute // for which a loss is reported although the consumer has finished its gap, so that an alert can fire
	maxClockSkew = 5 * time.Minute // between the publisher and the NATS server
)

// missedAt returns when a consumer may have missed changes, or the zero time if no loss is to be reported. It uses only what
// NATS stores, so all members agree. The stream forgets a loss after a week.
func missedAt(ctx context.Context, prefix string, stream jetstream.Stream, c *jetstream.ConsumerInfo) time.Time {
	at := publisher.FellBehind(stream.CachedInfo(), c.Name)
	if at.Before(c.Created) { // there is no note, or it is about an earlier consumer with this name
		return time.Time{}
	}
	subject, receives := message.GapSubjectOf(prefix, jsapi.Filters(c.Config))
	if !receives || time.Since(at) < minLossShown || awaitsGap(ctx, stream, c, subject, at.Add(maxClockSkew)) {
		return at
	}
	return time.Time{}
}

// awaitsGap reports whether a consumer may not have finished a gap that was stored before a time.
func awaitsGap(ctx context.Context, stream jetstream.Stream, c *jetstream.ConsumerInfo, subject string, before time.Time) bool {
	if unfinished(c) == 0 {
		return false
	}
	gap, err := stream.GetMsg(ctx, lastFinished(c)+1, jetstream.WithGetMsgSubject(subject))
	if err != nil {
		return !errors.Is(err, jetstream.ErrMsgNotFound)
	}
	return gap.Time.Before(before)
}

// NoteShrinking is for the update that gives a stream the size limit in info. If that limit drops messages, it notes
// a loss for the consumers that have a backlog and receive no gap. After the update, NATS no longer shows that backlog.
func NoteShrinking(ctx context.Context, prefix string, stream jetstream.Stream, info *jetstream.StreamInfo) {
	if int64(info.State.Bytes) <= info.Config.MaxBytes {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout/2) // the update needs the rest
	defer cancel()
	all, _ := listConsumers(ctx, stream) // a full disk needs the limit in any case
	var untold []string
	for _, c := range all {
		if unfinished(c) > 0 && !receivesGaps(prefix, c.Config) {
			untold = append(untold, c.Name)
		}
	}
	publisher.NoteLoss(info, time.Now(), untold)
}

func receivesGaps(prefix string, config jetstream.ConsumerConfig) bool {
	_, ok := message.GapSubjectOf(prefix, jsapi.Filters(config))
	return ok
}
