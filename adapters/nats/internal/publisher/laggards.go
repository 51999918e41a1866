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
	lookTimeout    = time.Second // for the answers of a NATS cluster; publishing waits meanwhile
	longestSilence = 10 * time.Second
	parallelLooks  = 32
	maxFilterReads = 16 // a consumer with more filters counts as one without
)

// silence spaces the requests that get no answer. Its pause doubles with each failure.
type silence struct {
	until time.Time
	pause time.Duration
}

func (s *silence) lasts() bool { return time.Now().Before(s.until) }

// note records the result of a request.
func (s *silence) note(err error) {
	if err == nil {
		*s = silence{}
		return
	}
	s.pause = min(max(2*s.pause, lookInterval), longestSilence)
	s.until = time.Now().Add(s.pause)
}

// reading is what the publisher knows of a consumer.
type reading struct {
	filters []string
	since   uint64 // the start of the stream at the first look that should have read it
	needs   uint64 // it needs no message before this one; 0 until it has answered
	told    uint64 // its last gap, which covers all earlier messages
	behind  bool   // it is owed a gap
	stuck   bool   // it has needed the same message at two looks
	asked   int64  // laggards.sent at its last answer
	silence silence
}

// laggards finds the consumers that fall behind a stream with a size limit. It outlives an attempt. One goroutine uses it.
type laggards struct {
	target    Target
	created   time.Time // identifies the stream
	size      int64     // of the stream at the last look
	limit     int64     // of that size; not positive for none
	sent      int64     // the bytes that were published
	looked    int64     // sent at the last look
	lookedAt  time.Time
	silence   silence // of the request for the names
	unlisted  uint64  // the start of the stream at the first of the latest looks that have got no names; otherwise 0
	unsure    bool    // the stream has dropped messages while a consumer was unknown, and still is
	last      uint64  // the sequence number of the last message that was sent
	found     bool    // a consumer is behind
	consumers map[string]*reading
	inherited places // from the former publisher
	savedAt   uint64 // the end of the stream when the places were last saved

	unnoted     []string // consumers that have fallen behind, and that the stream's metadata does not name yet
	noteSilence silence
}

// begin starts an attempt. It keeps the marks, and also the readings unless another publisher or a purge has outdated them.
//
// Midway says that the stream ends within a transaction or a snapshot. If another publisher has stopped there, it may have
// owed gaps. So all that the stream has dropped counts as dropped before any consumer without a saved place has answered.
func (l *laggards) begin(t Target, midway bool) {
	info := t.Stream.CachedInfo()
	hasRoom := int64(info.State.Bytes) <= info.Config.MaxBytes/2 // so only a purge can have moved its start
	// An anchor can stand between two attempts.
	if hasRoom || !info.Created.Equal(l.created) || info.State.LastSeq > l.last+1 {
		l.unlisted, l.unsure, l.inherited, l.savedAt = 0, false, places{}, 0
		if !hasRoom {
			l.inherited = savedPlaces(info)
		}
		if midway && !hasRoom {
			l.unlisted = 1
		}
		for name, c := range l.consumers {
			if c.behind {
				*c = reading{filters: c.filters, behind: true}
			} else {
				delete(l.consumers, name)
			}
		}
	}
	l.target, l.created, l.last = t, info.Created, info.State.LastSeq
	l.size, l.limit, l.looked, l.lookedAt = int64(info.State.Bytes), info.Config.MaxBytes, l.sent, time.Time{}
}

// answerTimeout returns how long the publisher waits for answers about consumers. A standalone embedded server has no
// elections, so it is only slow when the publisher is too.
func answerTimeout(t Target) time.Duration {
	if group := t.Stream.CachedInfo().Cluster; !t.Shared && (group == nil || group.Name == "") {
		return jsapi.RequestTimeout
	}
	return lookTimeout
}

// isStale reports whether the last look lacks an answer, or is outdated while the stream is half full. It accepts nil.
func (l *laggards) isStale() bool {
	if l != nil && len(l.unnoted) > 0 { // also in an external stream without a size limit
		return true
	}
	return l != nil && l.limit > 0 && (l.unsure || l.size+l.sent-l.looked > l.limit/2 && (l.sent > l.looked || l.lookedAt.IsZero()))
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
	l.readNames(ctx, state)
	for _, c := range l.consumers {
		c.behind = c.behind || c.needs != 0 && c.needs < state.FirstSeq
	}
	l.askConsumers(ctx, state)
	edge := state.FirstSeq
	if l.limit > 0 && l.size >= l.limit-2*l.limit/looksPerStream {
		edge += 2 * state.Msgs / looksPerStream
	}
	l.last, l.unsure = state.LastSeq, l.unlisted != 0 && (l.unlisted < state.FirstSeq || len(l.inherited.Needs) > 0)
	for name, c := range l.consumers {
		c.behind = c.behind || c.stuck && c.needs < edge
		l.found = l.found || c.behind
		l.unsure = l.unsure || c.needs == 0 && cmp.Or(l.inherited.Needs[placeKey(name)], c.since) < state.FirstSeq
	}
	l.savePlaces(ctx, state)
	l.noteBehind(ctx)
	return nil
}

// marked returns the sorted names of the consumers that are owed a gap.
func (l *laggards) marked() (behind []string) {
	for name, c := range l.consumers {
		if c.behind {
			behind = append(behind, name)
		}
	}
	slices.Sort(behind)
	return behind
}

// unmark clears the marks, because the stream has the gaps from a sequence number on.
func (l *laggards) unmark(gap uint64) {
	for _, c := range l.consumers {
		if c.behind {
			c.behind, c.needs, c.told = false, gap, gap
		}
	}
	l.found, l.savedAt = false, 0 // the saved places still ask for these gaps
}

// readNames adds the new consumers, and forgets the deleted ones.
func (l *laggards) readNames(ctx context.Context, state jetstream.StreamState) {
	l.unlisted = cmp.Or(l.unlisted, state.FirstSeq, 1)
	if l.silence.lasts() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout(l.target))
	defer cancel()
	names, present := l.target.Stream.ConsumerNames(ctx), make(map[string]*reading, state.Consumers)
	for name := range names.Name() {
		present[name] = cmp.Or(l.consumers[name], &reading{since: l.unlisted})
	}
	l.silence.note(names.Err())
	if names.Err() == nil {
		l.consumers, l.unlisted = present, 0
	}
}

// askConsumers updates the readings that are old, or that lie in the oldest quarter of the stream.
func (l *laggards) askConsumers(ctx context.Context, state jetstream.StreamState) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout(l.target))
	defer cancel()
	var asking errgroup.Group
	asking.SetLimit(parallelLooks)
	for name, c := range l.consumers {
		if c.needs > state.FirstSeq+state.Msgs/4 && l.sent-c.asked < l.limit/4 || c.silence.lasts() || ctx.Err() != nil {
			continue
		}
		asking.Go(func() error {
			c.silence.note(l.ask(ctx, name, c, state))
			return nil
		})
	}
	_ = asking.Wait() // a consumer that does not answer keeps its reading
}

// ask updates the reading of one consumer.
func (l *laggards) ask(ctx context.Context, name string, c *reading, state jetstream.StreamState) error {
	info, err := jsapi.ConsumerInfo(ctx, l.target.Conn, l.target.Stream.CachedInfo().Config.Name, name)
	if err != nil {
		return err
	}
	c.filters = jsapi.Filters(info.Config)
	needs := state.LastSeq + 1
	if info.NumPending > 0 || info.NumAckPending > 0 {
		needs, err = l.firstMatch(ctx, c.filters, max(firstOpen(info), c.told), state.LastSeq)
	}
	if err != nil {
		return err
	}
	// Its first answer proves nothing: NATS may have moved it past dropped messages, and it may have read on to the end.
	c.behind = c.behind || c.needs == 0 && cmp.Or(l.inherited.of(info), c.since) < state.FirstSeq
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
