package events

import (
	"context"
	"errors"
	"sort"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// A watcher that lags by at most maxLag revisions gets each revision in a separate batch, as in etcd, unless its group
// is large. Some clients read only the first event of a response.
const maxLag = 32

// Subscriber holds the watchers of one goroutine.
type Subscriber struct {
	Memory budget.Reserver // in which Next reserves the events of a batch; may be nil

	hub  *Hub
	wake chan struct{}

	// The hub changes these fields under its write lock, and the subscriber's goroutine under the read lock.
	watchers watcherSet
	behind   []*Watcher // in the order in which they get their turn
}

// Watcher follows the keys of a span.
type Watcher struct {
	owner *Subscriber
	group *group
	span  sdk.KeySpan
	start int64 // the first revision that it wants
	added int64 // the hub's revision when it was added
	next  int64 // the first revision that it has not got; 0 while it lacks nothing
	past  bool  // it begins in the past, and only the history knows whether that was compacted

	ignoresPrevious bool // only the subscriber's goroutine uses it
}

// IgnorePrevious allows the events of a watcher to lack their previous data. The subscriber's goroutine calls it.
func (w *Watcher) IgnorePrevious() { w.ignoresPrevious = true }

// Batch has the next events of some watchers of one span, which are all up to Revision. If Compacted is not 0, the events
// that the watcher needs are gone, and that is the oldest revision from which another can start.
type Batch struct {
	Watchers  []*Watcher // none if no watcher was behind; several only if Compacted and Offset are 0
	Events    []sdk.KeyEvent
	Revision  int64
	Compacted int64
	Offset    int64 // unless it is 0, Revision has more events, which Subscriber.Rest returns
	Public    bool  // the events are newer than the watchers, and everyone could read their keys
}

// Subscribe returns a subscriber, which must be closed.
func (h *Hub) Subscribe() *Subscriber {
	s := &Subscriber{hub: h, wake: make(chan struct{}, 1), watchers: watcherSet{}}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.subscribers[s] = struct{}{}
	signal(h.wanted)
	return s
}

// Wake returns a channel that has a token while Next may have a batch.
func (s *Subscriber) Wake() <-chan struct{} { return s.wake }

// CatchUp waits until the hub has every revision that a read at this member has shown.
func (s *Subscriber) CatchUp(ctx context.Context) error {
	status, err := s.hub.source.Status(ctx)
	if err != nil {
		return err
	}
	return s.hub.await(ctx, status.Revision)
}

// Watch adds a watcher that begins at a revision, or with 0 after the newest one. It also returns the newest revision.
func (s *Subscriber) Watch(ctx context.Context, span sdk.KeySpan, start int64) (_ *Watcher, revision int64, _ error) {
	if err := s.CatchUp(ctx); err != nil {
		return nil, 0, err
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	w := &Watcher{owner: s, span: span, start: start, added: s.hub.revision, past: start > 0 && start <= s.hub.revision}
	s.watchers[w] = struct{}{}
	s.hub.watchers.add(w)
	if w.past {
		w.fallBehind(start)
	}
	return w, s.hub.revision, nil
}

// Cancel removes a watcher. It does nothing the second time.
func (s *Subscriber) Cancel(w *Watcher) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if _, ok := s.watchers[w]; ok {
		delete(s.watchers, w)
		s.hub.watchers.remove(w)
	}
	if w.next != 0 { // its group no longer wakes the subscriber, for which Behind is still true
		signal(s.wake)
	}
}

// Close removes the subscriber and its watchers.
func (s *Subscriber) Close() {
	for w := range s.watchers {
		s.Cancel(w)
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	delete(s.hub.subscribers, s)
}

func (w *Watcher) fallBehind(next int64) {
	w.enqueue(next)
	signal(w.owner.wake)
}

func (w *Watcher) enqueue(next int64) { w.next, w.owner.behind = next, append(w.owner.behind, w) }

func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Next returns a batch, possibly without events, for the watcher that has waited longest, and those behind it that lack the
// same events. The caller must read the rest of its revision, cancel a watcher whose batch is compacted, and close the
// subscriber after an error.
func (s *Subscriber) Next(ctx context.Context) (Batch, error) {
	w := s.take()
	if w == nil {
		return Batch{}, nil
	}
	batch, from, lacks := s.readRecent(w)
	for ; lacks > 0; batch, from, lacks = s.readRecent(w) {
		if err := s.Memory.Reserve(ctx, lacks); err != nil {
			return Batch{}, err
		}
	}
	if from == 0 {
		return batch, nil
	}
	history, err := s.readHistory(ctx, w.span, from, 0)
	if compacted, ok := errors.AsType[*sdk.KeysCompactedError](err); ok {
		batch.Compacted = compacted.Floor
		return batch, nil
	}
	if err != nil {
		return Batch{}, err
	}
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	batch.Revision = min(history.Revision, s.hub.revision) // the hub brings the later ones
	if history.Offset > 0 && batch.Revision < s.hub.revision {
		batch.Revision, batch.Offset = batch.Revision+1, history.Offset
	}
	batch.Events = upTo(history.Events, batch.Revision)
	s.advance(w, batch.Revision)
	return batch, nil
}

// Rest returns the next events of the revision within which a batch has ended.
func (s *Subscriber) Rest(ctx context.Context, before Batch) (Batch, error) {
	batch := Batch{Watchers: before.Watchers, Revision: before.Revision}
	history, err := s.readHistory(ctx, batch.Watchers[0].span, batch.Revision, before.Offset)
	if compacted, ok := errors.AsType[*sdk.KeysCompactedError](err); ok {
		batch.Compacted = compacted.Floor
		return batch, nil
	}
	if history.Revision < batch.Revision {
		batch.Offset = history.Offset
	}
	batch.Events = upTo(history.Events, batch.Revision)
	return batch, err
}

// readHistory returns a page of the history as soon as the subscriber has the memory for it.
func (s *Subscriber) readHistory(ctx context.Context, span sdk.KeySpan, from, offset int64) (page sdk.KeyEventPage, err error) {
	err = budget.Do(ctx, s.Memory, func(ctx context.Context) (err error) {
		page, err = s.hub.source.Events(ctx, span, from, offset)
		return err
	})
	return page, err
}

// upTo returns the events up to a revision.
func upTo(events []sdk.KeyEvent, revision int64) []sdk.KeyEvent {
	return events[:sort.Search(len(events), func(i int) bool { return events[i].Key.Modified > revision })]
}

// take returns the watcher that has waited longest, or nil.
func (s *Subscriber) take() (w *Watcher) {
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	for ok := false; !ok; _, ok = s.watchers[w] {
		if len(s.behind) == 0 {
			return nil
		}
		w, s.behind[0], s.behind = s.behind[0], nil, s.behind[1:]
	}
	if len(s.behind) > 0 {
		signal(s.wake)
	}
	return w
}

// readRecent returns the next batch of a watcher if the hub has the events. Otherwise it returns the revision from which to
// read the history. If the subscriber lacks the memory, it returns only the bytes to wait for: a wait holds no events.
func (s *Subscriber) readRecent(w *Watcher) (_ Batch, from int64, lacks int) {
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	if !s.hub.recent.serves(w) {
		return Batch{Watchers: []*Watcher{w}, Revision: s.hub.revision}, w.next, 0
	}
	single := s.hub.revision-w.next < maxLag && !w.group.isLarge()
	events, bytes, last := s.hub.recent.read(w.span, w.next, s.hub.revision, single)
	bytes += len(events) * MessageBytes
	if s.Memory != nil && !s.Memory.TryReserve(bytes) {
		return Batch{}, 0, bytes
	}
	batch := Batch{Watchers: []*Watcher{w}, Events: events, Revision: last, Public: w.next > s.hub.private}
	if bytes <= sharedBytes {
		batch.Watchers = s.takeAlike(batch.Watchers)
	}
	for _, w := range batch.Watchers {
		batch.Public = batch.Public && w.next > w.added
		s.advance(w, last)
	}
	return batch, 0, 0
}

// takeAlike appends the next watchers while they lack the same events as the first. The caller holds the hub's lock.
func (s *Subscriber) takeAlike(taken []*Watcher) []*Watcher {
	for len(s.behind) > 0 && len(taken) < sharedWatchers {
		w := s.behind[0]
		if _, ok := s.watchers[w]; !ok || !s.hub.recent.serves(w) || w.next != taken[0].next || w.span != taken[0].span {
			break
		}
		if (w.next > w.added) != (w.next > taken[0].added) { // only events from before a watcher began need a check that can fail
			break
		}
		taken, s.behind[0], s.behind = append(taken, w), nil, s.behind[1:]
	}
	if len(s.behind) == 0 { // the token is needless, and would end the next rest of a group early
		select {
		case <-s.wake:
		default:
		}
	}
	return taken
}

// advance notes that a watcher has got its events up to a revision. The caller holds the hub's lock.
func (s *Subscriber) advance(w *Watcher, revision int64) {
	if w.next, w.past = 0, false; revision < s.hub.revision {
		w.fallBehind(revision + 1)
	}
}

// Behind reports whether Next may have a batch.
func (s *Subscriber) Behind() bool {
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	return len(s.behind) > 0
}

// Progress returns the hub's revision. It reports whether the watcher has started by then, and has got all its events.
func (s *Subscriber) Progress(w *Watcher) (revision int64, ok bool) {
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	return s.hub.revision, s.hasAll(w)
}

// ProgressOfAll works like Progress for all watchers.
func (s *Subscriber) ProgressOfAll() (revision int64, ok bool) {
	s.hub.mu.RLock()
	defer s.hub.mu.RUnlock()
	for w := range s.watchers {
		if !s.hasAll(w) {
			return 0, false
		}
	}
	return s.hub.revision, true
}

func (s *Subscriber) hasAll(w *Watcher) bool { return w.next == 0 && w.start <= s.hub.revision }
