package events

import (
	"slices"
	"sort"

	"github.com/grove-coordination/grove/sdk"
)

const (
	// recentBytes limits the events that the hub keeps. The newest revision may exceed it.
	recentBytes = 4 << 20
	// eventBytes is about the memory of an event beside its key and data.
	eventBytes = 192
	// MessageBytes is about the memory that an event of a response takes beside its keys and values.
	MessageBytes = 400
)

// A batch ends with the revision that passes one of these limits.
const (
	batchBytes   = 1 << 20 // of its keys and values
	batchEvents  = 1000
	batchScanned = 1 << 14 // events that were looked at
)

// Watchers share only a small batch: the memory that a subscriber reserves for a large batch ends with the first response.
const (
	sharedBytes    = 48 << 10
	sharedWatchers = 1024 // the subscriber does nothing else until it has served them
)

// revision is one transaction that has changed keys.
type revision struct {
	number int64
	events []sdk.KeyEvent
	bytes  int
}

// recent holds all revisions from first on.
type recent struct {
	first     int64
	lacking   int64 // the newest revision of which the feed has left out previous data
	revisions []revision
	bytes     int
}

func sizeOf(e *sdk.KeyEvent) int {
	if e.Previous == nil {
		return len(e.Key.Key) + len(e.Key.Data)
	}
	return len(e.Key.Key) + len(e.Key.Data) + len(e.Previous.Data)
}

func lacksPrevious(e sdk.KeyEvent) bool { return e.Previous != nil && e.Previous.Data == nil }

// add appends a revision and drops the oldest. It leaves a revision to the history if the events exceed a batch: only the
// history divides a revision.
func (r *recent) add(next revision) {
	next.bytes = eventBytes
	for i := range next.events {
		next.bytes += eventBytes + sizeOf(&next.events[i])
	}
	large := len(next.events) > batchEvents || len(next.events) > 1 && next.bytes > 2*batchBytes
	if large {
		*r = recent{first: next.number + 1}
		return
	}
	if slices.ContainsFunc(next.events, lacksPrevious) {
		r.lacking = next.number
	}
	r.revisions, r.bytes = append(r.revisions, next), r.bytes+next.bytes
	for r.bytes > recentBytes && len(r.revisions) > 1 {
		r.first, r.bytes = r.revisions[0].number+1, r.bytes-r.revisions[0].bytes
		r.revisions[0], r.revisions = revision{}, r.revisions[1:]
	}
}

// serves reports whether a watcher that is behind can do without the history.
func (r *recent) serves(w *Watcher) bool {
	return !w.past && w.next >= r.first && (w.ignoresPrevious || w.next > r.lacking)
}

// read returns the events of a span from a revision on, the bytes of their keys and values, and the revision up to which it
// has looked. With single, the events are those of one revision.
func (r *recent) read(span sdk.KeySpan, from, newest int64, single bool) (events []sdk.KeyEvent, bytes int, last int64) {
	scanned := 0
	for _, next := range r.revisions[sort.Search(len(r.revisions), func(i int) bool { return r.revisions[i].number >= from }):] {
		for i := range next.events {
			e := &next.events[i]
			if !span.Has(e.Key.Key) {
				continue
			}
			if single && len(events) > 0 && events[0].Key.Modified < next.number {
				return events, bytes, next.number - 1
			}
			events, bytes = append(events, *e), bytes+sizeOf(e)
		}
		if scanned += len(next.events) + 1; bytes >= batchBytes || len(events) >= batchEvents || scanned >= batchScanned {
			return events, bytes, next.number
		}
	}
	return events, bytes, newest
}
