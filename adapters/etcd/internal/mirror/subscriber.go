package mirror

import "github.com/grove-coordination/grove/sdk"

// A batch ends with the revision that passes one of these limits.
const (
	batchBytes   = 1 << 20 // of its keys and values
	batchEvents  = 1000
	batchScanned = 1 << 14 // values that were looked at
)

// Subscriber holds the watchers of one goroutine. A watcher has only a position in the log and no buffer, so a slow client
// costs no memory.
type Subscriber struct {
	m    *Mirror
	wake chan struct{}

	// The mirror changes these fields under its write lock, and the subscriber's goroutine under the read lock.
	watchers watcherSet
	behind   []*Watcher // in the order in which they get their turn
}

// Watcher follows the keys of a span.
type Watcher struct {
	owner *Subscriber
	span  sdk.KeySpan
	start int64 // the first revision that it wants
	next  int64 // the first revision that it has not got; 0 while it lacks nothing
}

// Event is one change of a key. Previous is nil if the key did not exist before, or if that was compacted.
type Event struct{ Value, Previous *Value }

// Batch has the next events of a watcher, which are all up to Revision. If Compacted is not 0, the events that the watcher
// needs are gone, and that is the oldest revision from which another can start.
type Batch struct {
	Watcher   *Watcher
	Events    []Event
	Revision  int64
	Compacted int64
}

// Subscribe returns a subscriber, which must be closed.
func (m *Mirror) Subscribe() *Subscriber {
	return &Subscriber{m: m, wake: make(chan struct{}, 1), watchers: watcherSet{}}
}

// Wake returns a channel that has a token while Next may have a batch.
func (s *Subscriber) Wake() <-chan struct{} { return s.wake }

// Watch adds a watcher that begins at a revision, or with 0 after the newest one. It also returns the newest revision.
func (s *Subscriber) Watch(span sdk.KeySpan, start int64) (_ *Watcher, revision int64) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	w := &Watcher{owner: s, span: span, start: start}
	s.watchers[w] = struct{}{}
	s.m.watchers.add(w)
	if start > 0 && start <= s.m.revision {
		w.fallBehind(start)
	}
	return w, s.m.revision
}

// Cancel removes a watcher. It does nothing the second time.
func (s *Subscriber) Cancel(w *Watcher) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if _, ok := s.watchers[w]; ok {
		delete(s.watchers, w)
		s.m.watchers.remove(w)
	}
}

// Close removes all watchers.
func (s *Subscriber) Close() {
	for w := range s.watchers {
		s.Cancel(w)
	}
}

func (w *Watcher) fallBehind(next int64) {
	w.next, w.owner.behind = next, append(w.owner.behind, w)
	w.owner.signal()
}

func (s *Subscriber) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Next returns a batch, possibly without events, for the watcher that has waited longest. It never splits a revision. The
// caller must cancel a watcher whose batch is compacted.
func (s *Subscriber) Next() (batch Batch, ok bool) {
	s.m.mu.RLock()
	defer s.m.mu.RUnlock()
	for !ok && len(s.behind) > 0 {
		batch.Watcher, s.behind[0], s.behind = s.behind[0], nil, s.behind[1:]
		_, ok = s.watchers[batch.Watcher]
	}
	if len(s.behind) > 0 {
		s.signal()
	}
	switch w := batch.Watcher; {
	case !ok:
	case w.next < s.m.first:
		batch.Revision, batch.Compacted = s.m.revision, s.m.first
	default:
		if batch.Events, batch.Revision = s.m.events(w.span, w.next); batch.Revision < s.m.revision {
			w.fallBehind(batch.Revision + 1)
		} else {
			w.next = 0
		}
	}
	return batch, ok
}

// events returns the events of a span from a revision on, and the last revision that it has looked at.
func (m *Mirror) events(span sdk.KeySpan, from int64) (events []Event, last int64) {
	bytes, scanned := 0, 0
	for _, r := range m.log[m.find(from):] {
		for _, v := range r.Values {
			if !span.Has(v.Key) {
				continue
			}
			event := Event{Value: v}
			if bytes += len(v.Key) + len(v.Data); v.previous.Exists() && r.Number > m.floor {
				event.Previous = v.previous
				bytes += len(v.previous.Data)
			}
			events = append(events, event)
		}
		if scanned += len(r.Values) + 1; bytes >= batchBytes || len(events) >= batchEvents || scanned >= batchScanned {
			return events, r.Number
		}
	}
	return events, m.revision
}

// Behind reports whether Next may have a batch.
func (s *Subscriber) Behind() bool {
	s.m.mu.RLock()
	defer s.m.mu.RUnlock()
	return len(s.behind) > 0
}

// Progress returns the newest revision. It reports whether the watcher has started by then, and has got all its events.
func (s *Subscriber) Progress(w *Watcher) (revision int64, ok bool) {
	s.m.mu.RLock()
	defer s.m.mu.RUnlock()
	return s.m.progress(w)
}

// ProgressOfAll works like Progress for all watchers.
func (s *Subscriber) ProgressOfAll() (revision int64, ok bool) {
	s.m.mu.RLock()
	defer s.m.mu.RUnlock()
	for w := range s.watchers {
		if _, ok := s.m.progress(w); !ok {
			return 0, false
		}
	}
	return s.m.revision, true
}

func (m *Mirror) progress(w *Watcher) (revision int64, ok bool) {
	return m.revision, w.next == 0 && w.start <= m.revision
}
