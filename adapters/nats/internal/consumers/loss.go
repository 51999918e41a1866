package consumers

import (
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

// minLossShown is how long a loss is reported although the consumer has finished its gap, so that an alert can fire.
const minLossShown = 5 * time.Minute

// loss describes the last time that a stream has dropped changes which a consumer may have needed. It is zero for none.
type loss struct {
	at      time.Time
	gapBy   uint64 // the gap for this loss has no higher sequence number
	settled bool   // the consumer receives gaps, and has finished the messages up to gapBy
}

// update returns the loss after another look at a consumer that has finished the messages up to a sequence number. The
// publisher notes a loss in the stream after it has stored the gap, and the stream forgets the note after a week.
func (l loss) update(prefix string, stream *jetstream.StreamInfo, c *jetstream.ConsumerInfo, finished uint64) loss {
	at := publisher.FellBehind(stream, c.Name)
	if at.Before(c.Created) { // there is no note, or it is about an earlier consumer with this name
		return loss{}
	}
	if !at.Equal(l.at) {
		l = loss{at: at, gapBy: stream.State.LastSeq}
	}
	l.settled = receivesGaps(prefix, c) && (finished >= l.gapBy || unfinished(c) == 0 || l.settled)
	return l
}

// isShown reports whether the consumer's owner is still told of the loss.
func (l loss) isShown(now time.Time) bool {
	return !l.at.IsZero() && (!l.settled || now.Sub(l.at) < minLossShown)
}

func receivesGaps(prefix string, c *jetstream.ConsumerInfo) bool {
	_, ok := message.GapSubjectOf(prefix, jsapi.Filters(c.Config))
	return ok
}
