package consumers

import (
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// The states of a consumer that needs attention. It has the first one that applies.
const (
	noAnswer      = "no_answer"      // it has no leader, or its server is down
	abandoned     = "abandoned"      // no client uses it
	nearLimit     = "near_limit"     // the stream will soon drop its unread messages, or does so already
	lagging       = "lagging"        // a message has waited for maxLag
	missedChanges = "missed_changes" // it may have missed changes; see missedAt
)

const (
	maxLag         = 2 * time.Minute
	maxUnused      = time.Hour      // while messages wait
	maxUnusedEmpty = 24 * time.Hour // otherwise; a client that only polls leaves no trace then
	maxUnread      = 0.8            // of the size that a stream may have
)

// history holds what the checks of one stream have seen. NATS itself does not say how long a message has waited, or when
// a client has last asked for one. A history does not change; each check makes the next.
type history struct {
	created   time.Time // of the stream
	ends      []end     // the oldest first; only that one can be older than maxLag
	consumers map[string]record
}

// end holds the last sequence number that a stream had at a time.
type end struct {
	at       time.Time
	sequence uint64
}

// record holds what the checks of one consumer have seen.
type record struct {
	created  time.Time
	used     time.Time // when a client has last used it, or when it was first checked
	waiting  time.Time // since when each check has found unfinished messages; zero if the last one has not
	caughtUp uint64    // the end of the stream when it last had none
	state    string    // "" if it is well; never missedChanges, which the metrics count in addition
}

// next returns the history after one more check. The state of the stream must be older than those of its consumers.
// Subjects is the fraction of their memory that the stream's subjects take.
func (h history) next(now time.Time, stream *jetstream.StreamInfo, subjects float64, consumers []*jetstream.ConsumerInfo) history {
	if !h.created.Equal(stream.Created) {
		h = history{}
	}
	next := history{stream.Created, append(slices.Clone(h.ends), end{now, stream.State.LastSeq}), map[string]record{}}
	for len(next.ends) > 1 && now.Sub(next.ends[1].at) >= maxLag {
		next.ends = next.ends[1:]
	}
	for _, c := range consumers {
		r, known := h.find(c)
		if !known {
			r = record{created: c.Created, used: now}
		}
		r.note(now, stream, c)
		r.state = r.judge(now, next.ends[0], stream, subjects, c)
		next.consumers[c.Name] = r
	}
	return next
}

// find returns the record of a consumer, but not that of an earlier one with its name.
func (h history) find(c *jetstream.ConsumerInfo) (_ record, known bool) {
	r, known := h.consumers[c.Name]
	return r, known && r.created.Equal(c.Created)
}

// note adds one check to the record.
func (r *record) note(now time.Time, stream *jetstream.StreamInfo, c *jetstream.ConsumerInfo) {
	if c.NumWaiting > 0 || c.PushBound || c.Paused {
		r.used = now
	}
	for _, last := range []*time.Time{c.Delivered.Last, c.AckFloor.Last} {
		if last != nil && last.After(r.used) {
			r.used = *last
		}
	}
	if unfinished(c) == 0 {
		r.waiting, r.caughtUp = time.Time{}, stream.State.LastSeq
	} else if r.waiting.IsZero() {
		r.waiting = now
	}
}

// judge returns the state of a consumer, which should have finished the messages up to due.
func (r *record) judge(now time.Time, due end, stream *jetstream.StreamInfo, subjects float64, c *jetstream.ConsumerInfo) string {
	var waited time.Duration
	if !r.waiting.IsZero() {
		waited = now.Sub(r.waiting)
	}
	finished, unused := r.finished(c), now.Sub(r.used)
	switch {
	case unused >= maxUnusedEmpty, min(unused, waited) >= maxUnused:
		return abandoned
	case waited > 0 && shareAfter(finished, stream, subjects) >= maxUnread:
		return nearLimit
	case waited >= maxLag && finished < due.sequence && !c.Paused:
		return lagging
	}
	return ""
}

// finished returns the sequence number up to which a consumer is done with all messages.
func (r *record) finished(c *jetstream.ConsumerInfo) uint64 {
	return max(lastFinished(c), r.caughtUp) // the numbers of NATS stand still while no message passes the filters
}

// lastFinished returns the sequence number up to which a consumer is done according to NATS.
func lastFinished(c *jetstream.ConsumerInfo) uint64 {
	if c.NumAckPending == 0 {
		return c.Delivered.Stream
	}
	return c.AckFloor.Stream
}

// unfinished returns how many messages a consumer has not got or not acknowledged.
func unfinished(c *jetstream.ConsumerInfo) uint64 { return c.NumPending + uint64(c.NumAckPending) }

// shareAfter estimates which share of a stream's limits the messages after a sequence number take.
func shareAfter(sequence uint64, stream *jetstream.StreamInfo, subjects float64) float64 {
	s := stream.State
	if s.Msgs == 0 || sequence >= s.LastSeq {
		return 0
	}
	full := max(fraction(s.Bytes, stream.Config.MaxBytes), fraction(s.Msgs, stream.Config.MaxMsgs), subjects)
	return full * min(1, float64(s.LastSeq-sequence)/float64(s.LastSeq-s.FirstSeq+1))
}

// fraction returns an amount as a fraction of its limit, or 0 without a limit.
func fraction(amount uint64, limit int64) float64 {
	if limit <= 0 {
		return 0
	}
	return float64(amount) / float64(limit)
}
