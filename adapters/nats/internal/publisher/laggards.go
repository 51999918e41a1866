package publisher

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// A full stream drops its oldest messages, and NATS moves a consumer past them without a word. Afterwards nothing shows
// whether its filter matched one. So the publisher notes in time which message each consumer needs next.

const (
	looksPerStream = 64          // the publisher looks at the consumers so often while it publishes the stream's size
	lookInterval   = time.Second // and after this time, if it has published anything
	lookTimeout    = time.Second // for the answers; publishing waits meanwhile
	silencePause   = 10 * time.Second
	parallelLooks  = 32
	maxFilterReads = 16 // a consumer with more filters counts as one without
)

// reading is what the publisher knows of a consumer.
type reading struct {
	filters []string
	needs   uint64    // it needs no message before this one; 0 until it has answered
	told    uint64    // its last gap, which stands for all earlier messages
	behind  bool      // it is owed a gap
	stuck   bool      // it has needed the same message at two looks
	asked   int64     // laggards.sent at its last answer
	silent  time.Time // when it has last failed to answer
}

// laggards finds the consumers that fall behind a stream with a size limit. One goroutine uses it.
type laggards struct {
	target    Target
	size      int64 // of the stream at the last look
	limit     int64 // of that size; not positive for none
	sent      int64 // the bytes that the attempt has published
	looked    int64 // sent at the last look
	lookedAt  time.Time
	silent    time.Time // when NATS has last failed to name the consumers
	last      uint64    // the sequence number of the last message that was sent
	found     bool      // a consumer is behind
	consumers map[string]*reading
}

func newLaggards(t Target) *laggards {
	info := t.Stream.CachedInfo()
	return &laggards{target: t, size: int64(info.State.Bytes), limit: info.Config.MaxBytes}
}

// isStale reports whether the stream is half full, and has grown since the last look. It accepts nil.
func (l *laggards) isStale() bool {
	return l != nil && l.limit > 0 && l.size+l.sent-l.looked > l.limit/2 && (l.sent > l.looked || l.lookedAt.IsZero())
}

// isDue reports whether it is time for a look before so many bytes are published. With 0, the clock decides. It accepts nil.
func (l *laggards) isDue(coming int) bool {
	if coming == 0 || l == nil || l.limit <= 0 {
		return l.isStale() && time.Since(l.lookedAt) >= lookInterval
	}
	unseen := l.sent - l.looked + int64(coming)
	return l.size+unseen > l.limit/2 && (unseen >= l.limit/looksPerStream || l.lookedAt.IsZero())
}

// look marks the consumers that may have lost a message since the last look, or that stand still just before the stream
// drops one. The stream must have all messages that were sent.
func (l *laggards) look(ctx context.Context) error {
	info, err := jsapi.StreamInfo(ctx, l.target.Stream)
	if err != nil {
		return err
	}
	defer func() { l.lookedAt = time.Now() }()
	state := info.State
	l.size, l.limit, l.looked = int64(state.Bytes), info.Config.MaxBytes, l.sent
	l.readNames(ctx, state.Consumers)
	for _, c := range l.consumers {
		c.behind = c.behind || c.needs != 0 && c.needs < state.FirstSeq
	}
	l.askConsumers(ctx, state)
	edge := state.FirstSeq
	if l.size >= l.limit-2*l.limit/looksPerStream {
		edge += 2 * state.Msgs / looksPerStream
	}
	l.last = state.LastSeq
	for _, c := range l.consumers {
		c.behind = c.behind || c.stuck && c.needs < edge
		l.found = l.found || c.behind
	}
	return nil
}

// take returns the sorted names of the marked consumers, and clears the marks. The caller publishes a gap next.
func (l *laggards) take() (behind []string) {
	for name, c := range l.consumers {
		if c.behind {
			behind = append(behind, name)
			c.behind, c.needs, c.told = false, l.last+1, l.last+1
		}
	}
	l.found = false
	slices.Sort(behind)
	return behind
}

// readNames adds the new consumers, and forgets the deleted ones.
func (l *laggards) readNames(ctx context.Context, count int) {
	if time.Since(l.silent) < silencePause {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	names, present := l.target.Stream.ConsumerNames(ctx), make(map[string]*reading, count)
	for name := range names.Name() {
		present[name] = cmp.Or(l.consumers[name], new(reading))
	}
	if names.Err() != nil {
		l.silent = time.Now()
		return
	}
	l.consumers = present
}

// askConsumers updates the readings that are old, or that lie in the oldest quarter of the stream.
func (l *laggards) askConsumers(ctx context.Context, state jetstream.StreamState) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	var asking errgroup.Group
	asking.SetLimit(parallelLooks)
	for name, c := range l.consumers {
		if c.needs > state.FirstSeq+state.Msgs/4 && l.sent-c.asked < l.limit/4 || time.Since(c.silent) < silencePause || ctx.Err() != nil {
			continue
		}
		asking.Go(func() error {
			if l.ask(ctx, name, c, state.LastSeq) != nil {
				c.silent = time.Now()
			}
			return nil
		})
	}
	_ = asking.Wait() // a consumer that does not answer keeps its reading
}

// ask updates the reading of one consumer. Last is the end of the stream.
func (l *laggards) ask(ctx context.Context, name string, c *reading, last uint64) error {
	info, err := jsapi.ConsumerInfo(ctx, l.target.Conn, l.target.Stream.CachedInfo().Config.Name, name)
	if err != nil {
		return err
	}
	c.filters = jsapi.Filters(info.Config)
	needs := last + 1
	if info.NumPending > 0 || info.NumAckPending > 0 {
		needs, err = l.firstMatch(ctx, c.filters, max(firstOpen(info), c.told), last)
	}
	if err != nil {
		return err
	}
	c.needs, c.stuck, c.asked = needs, needs == c.needs, l.sent
	return nil
}

// firstOpen returns the sequence number before which a consumer is done with all messages.
func firstOpen(info *jetstream.ConsumerInfo) uint64 {
	switch {
	case info.NumAckPending == 0:
		return info.Delivered.Stream + 1
	case info.AckFloor.Stream == 0 && info.Config.DeliverPolicy != jetstream.DeliverAllPolicy: // its start is unknown
		return info.Delivered.Stream
	}
	return info.AckFloor.Stream + 1
}

// firstMatch returns the first message from a sequence number on that passes a filter, or the number after last.
func (l *laggards) firstMatch(ctx context.Context, filters []string, from, last uint64) (uint64, error) {
	if len(filters) > maxFilterReads {
		filters = []string{">"}
	}
	first := last + 1
	for _, filter := range filters {
		msg, err := l.target.Stream.GetMsg(ctx, from, jetstream.WithGetMsgSubject(filter))
		if err == nil {
			first = min(first, msg.Sequence)
		} else if !errors.Is(err, jetstream.ErrMsgNotFound) {
			return 0, err
		}
	}
	return first, nil
}
