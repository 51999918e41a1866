// Package contention makes writers take turns at a node that validators read and that many sessions change.
//
// Apply skips a write if a node that its validators have read has changed since the verdict. Without turns, all skipped
// writes would be judged again at once, one of them would win, and an unlucky one would lose until it times out. So a
// skipped write gets a ticket for the nodes that changed, and other writes to these nodes wait behind it.
//
// A server queues its own sessions. Every server sees in the log which writes of other servers were skipped. A write that
// was skipped several times in a row becomes urgent: all servers put it in front of their queues, in the order of the log.
//
// Tickets only delay writes, and they expire. No verdict and no replicated state depends on them.
package contention

import (
	"container/list"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// urgentAfter is the number of skips in a row that makes a write urgent.
	urgentAfter = 3
	// A server does not learn that another one has refused a write. So it first waits only briefly for an urgent write of
	// another server, and twice as long after each further skip.
	shortestTurn = 25 * time.Millisecond
	longestTurn  = 2 * time.Second
)

// Queue holds the tickets of one server. The zero value is empty. Many goroutines may use it at once.
type Queue struct {
	size atomic.Int64 // of tickets

	mu      sync.Mutex // guards the fields below and all tickets; Apply takes it while it holds the state
	tickets map[int64]*ticket
	order   list.List             // of *ticket: the urgent ones, then the others
	wanted  map[footprint.Key]int // the number of tickets in order that have a key
}

// ticket belongs to the next write of a session.
type ticket struct {
	session int64
	keys    map[footprint.Key]bool
	skips   int
	place   *list.Element // nil: the ticket only counts the skips
	left    chan struct{} // closed when the ticket leaves its place
	expiry  *time.Timer   // nil while its write waits
}

// Skipped gives a ticket to a write that Apply has skipped because these keys have changed. Local says that this server
// serves the session.
func (q *Queue) Skipped(session int64, local bool, changed []footprint.Key) {
	q.mu.Lock()
	defer q.mu.Unlock()
	t := q.ticket(session)
	t.skips++
	turn := longestTurn
	switch {
	case t.skips < urgentAfter && local, t.skips > urgentAfter && t.place != nil:
		if t.place == nil {
			q.enqueue(t, nil, changed)
		}
	case t.skips >= urgentAfter:
		q.dequeue(t)
		q.enqueue(t, q.firstOrdinary(), changed)
	}
	if !local && t.skips < urgentAfter { // its client has left this server
		q.dequeue(t)
	} else if !local {
		turn = min(shortestTurn<<min(t.skips-urgentAfter, 10), longestTurn)
	}
	q.expireIn(t, turn)
}

// Done ends the turn of a session, because its write was applied or refused or depends on no node, or its client has left.
func (q *Queue) Done(session int64) {
	if q.size.Load() == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if t := q.tickets[session]; t != nil {
		q.discard(t)
	}
}

// Holds reports whether a write has to wait for its turn.
func (q *Queue) Holds(op *sdk.Op) bool {
	if q.size.Load() == 0 {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.contended(op)) > 0
}

// Wait returns when no earlier ticket has a key that the write changes, or when ctx ends.
func (q *Queue) Wait(ctx context.Context, session int64, op *sdk.Op) {
	if q.size.Load() == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	keys := q.contended(op)
	if len(keys) == 0 {
		return
	}
	t := q.ticket(session)
	if t.place == nil { // the writers below a node wait for a skipped write there, and not for each other
		q.enqueue(t, nil, slices.DeleteFunc(slices.Clone(keys), func(key footprint.Key) bool { return key.Aspect == footprint.Below }))
	}
	t.stopExpiry()
	for ahead := t.ahead(keys); ahead != nil && ctx.Err() == nil; ahead = t.ahead(keys) {
		left := ahead.left
		q.mu.Unlock()
		select {
		case <-left:
		case <-ctx.Done():
		}
		q.mu.Lock()
	}
	if ctx.Err() != nil {
		q.discard(t)
		return
	}
	q.expireIn(t, longestTurn)
}

// contended returns the keys that a write changes and that a ticket has.
func (q *Queue) contended(op *sdk.Op) []footprint.Key {
	return slices.DeleteFunc(footprint.Append(nil, op), func(key footprint.Key) bool { return q.wanted[key] == 0 })
}

// ahead returns the nearest earlier ticket that has one of the keys, or nil.
func (t *ticket) ahead(keys []footprint.Key) *ticket {
	for place := t.place; place != nil && place.Prev() != nil; place = place.Prev() {
		earlier := place.Prev().Value.(*ticket)
		if slices.ContainsFunc(keys, func(key footprint.Key) bool { return earlier.keys[key] }) {
			return earlier
		}
	}
	return nil
}

// ticket returns the ticket of a session, and creates it if there is none.
func (q *Queue) ticket(session int64) *ticket {
	if q.tickets == nil {
		q.tickets, q.wanted = make(map[int64]*ticket), make(map[footprint.Key]int)
	}
	if q.tickets[session] == nil {
		q.tickets[session] = &ticket{session: session}
		q.size.Add(1)
	}
	return q.tickets[session]
}

// firstOrdinary returns the place behind the urgent tickets, or nil if that is the end.
func (q *Queue) firstOrdinary() *list.Element {
	place := q.order.Front()
	for place != nil && place.Value.(*ticket).skips >= urgentAfter {
		place = place.Next()
	}
	return place
}

// enqueue gives a ticket its keys, and a place before another one or, with nil, at the end.
func (q *Queue) enqueue(t *ticket, before *list.Element, keys []footprint.Key) {
	t.keys, t.left = make(map[footprint.Key]bool, len(keys)), make(chan struct{})
	for _, key := range keys {
		t.keys[key.Clone()] = true
	}
	for key := range t.keys {
		q.wanted[key]++
	}
	if before == nil {
		t.place = q.order.PushBack(t)
	} else {
		t.place = q.order.InsertBefore(t, before)
	}
}

// dequeue takes a ticket from its place, if it has one.
func (q *Queue) dequeue(t *ticket) {
	if t.place == nil {
		return
	}
	for key := range t.keys {
		if q.wanted[key]--; q.wanted[key] == 0 {
			delete(q.wanted, key)
		}
	}
	q.order.Remove(t.place)
	t.place = nil
	close(t.left)
}

func (q *Queue) discard(t *ticket) {
	q.dequeue(t)
	t.stopExpiry()
	if q.tickets[t.session] == t {
		delete(q.tickets, t.session)
		q.size.Add(-1)
	}
}

// expireIn takes a ticket from its place after a time. After a short turn the ticket still counts the skips for a while, so
// that the next turn of a slow server is longer.
func (q *Queue) expireIn(t *ticket, turn time.Duration) {
	t.stopExpiry()
	var timer *time.Timer
	timer = time.AfterFunc(turn, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		switch {
		case t.expiry != timer:
		case turn < longestTurn:
			q.dequeue(t)
			q.expireIn(t, longestTurn)
		default:
			q.discard(t)
		}
	})
	t.expiry = timer
}

func (t *ticket) stopExpiry() {
	if t.expiry != nil {
		t.expiry.Stop()
		t.expiry = nil
	}
}
