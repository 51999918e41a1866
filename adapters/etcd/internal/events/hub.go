// Package events tells subscribers of the changes of keys.
//
// While it has a subscriber, the hub follows the feed and keeps the newest events. A watcher has only a position and no
// buffer, so a slow client costs no memory. A watcher that begins in the past, or falls behind the hub's events, reads from
// the server's history. So do the watchers of a large revision.
//
// The caller runs Hub.Run, which is the only goroutine beside the timers of large groups. One lock guards the hub and
// its subscribers.
package events

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	// feedBatch is the number of transactions that the hub asks for at once.
	feedBatch = 512
	// maxChanges is the size of a transaction beyond which the hub leaves its events to the history.
	maxChanges = 16384
	// restTime is the time between two looks at the root while the hub has no subscriber.
	restTime = 250 * time.Millisecond
)

// ErrStopped says that the hub gets no more revisions.
var ErrStopped = errors.New("the hub has stopped")

// Source is the keys of one root. Status fails if the root was deleted or replaced.
type Source interface {
	Status(context.Context) (sdk.KeyStatus, error)
	Feed(ctx context.Context, zxid int64) (sdk.Feed, error)
	Events(ctx context.Context, span sdk.KeySpan, from, offset int64) (sdk.KeyEventPage, error)
}

// Hub follows the keys of a root for its subscribers.
type Hub struct {
	root    sdk.KeyRoot
	source  Source
	wanted  chan struct{} // gets a token with each subscriber
	stopped chan struct{} // closed when Run has returned

	mu          sync.RWMutex // guards the fields below, and those of all subscribers
	revision    int64        // up to which the watchers were notified
	private     int64        // no private node in the root, nor its ACL, has changed after this revision
	recent      recent
	moved       chan struct{} // closed when revision changes; nil while no goroutine waits for that
	subscribers map[*Subscriber]struct{}
	watchers    index
}

// NewHub returns a hub, which must run.
func NewHub(root sdk.KeyRoot, source Source) *Hub {
	return &Hub{
		root: root, source: source, wanted: make(chan struct{}, 1), stopped: make(chan struct{}), subscribers: map[*Subscriber]struct{}{},
	}
}

// Run serves the subscribers until ctx ends or the source fails. It may be called once.
func (h *Hub) Run(ctx context.Context) error {
	defer close(h.stopped)
	rest := time.NewTimer(sleep.ToNext(restTime))
	defer rest.Stop()
	for {
		status, err := h.source.Status(ctx)
		if err != nil {
			return err
		}
		if h.skipTo(status.Revision) {
			if err = h.follow(ctx, status.Zxid); err == nil {
				continue
			}
			if !errors.Is(err, sdk.ErrCompacted) {
				return err
			}
		}
		select {
		case <-h.wanted:
		case <-rest.C:
			rest.Reset(sleep.ToNext(restTime))
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// skipTo moves the hub to a revision without the events on the way, which the watchers then read from the history. It
// reports whether the hub has a subscriber.
func (h *Hub) skipTo(revision int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if revision > h.revision {
		for s := range h.subscribers {
			for w := range s.watchers {
				if next := max(h.revision+1, w.start); w.next == 0 && next <= revision {
					w.fallBehind(next)
				}
			}
		}
	}
	if revision > h.revision || len(h.subscribers) == 0 {
		h.recent = recent{first: revision + 1}
		h.reach(revision)
	}
	return len(h.subscribers) > 0
}

// follow passes on the transactions after a zxid. It returns nil when the hub has no subscriber, the root may be gone,
// or a transaction is too large.
func (h *Hub) follow(ctx context.Context, zxid int64) error {
	feed, err := h.source.Feed(ctx, zxid)
	if err != nil {
		return err
	}
	defer feed.Close()
	var revisions []revision
	for batch := make([]sdk.Transaction, feedBatch); ; {
		n, err := feed.Next(ctx, batch)
		if err != nil {
			return err
		}
		private := false
		for i := range batch[:n] {
			if len(batch[i].Changes) > maxChanges || h.deletesRoot(&batch[i]) {
				return nil
			}
			private = private || slices.ContainsFunc(batch[i].Changes, func(c sdk.Change) bool { return c.Private || c.InSpace })
			if number, events := h.root.Events(&batch[i]); number != 0 {
				revisions = append(revisions, revision{number: number, events: events})
			}
		}
		if !h.add(revisions, private) {
			return nil
		}
		clear(batch[:n])
		clear(revisions)
		revisions = revisions[:0]
	}
}

func (h *Hub) deletesRoot(t *sdk.Transaction) bool {
	for i := range t.Changes {
		if c := &t.Changes[i]; c.Kind == sdk.Deleted && c.Path == string(h.root) {
			return true
		}
	}
	return false
}

// add notifies the watchers of the next revisions. It reports whether the hub has a subscriber.
func (h *Hub) add(revisions []revision, private bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range revisions {
		h.recent.add(r)
		for i := range r.events {
			h.watchers.notify(r.events[i].Key.Key, r.number)
		}
		h.reach(r.number)
	}
	if private {
		h.private = h.revision
	}
	return len(h.subscribers) > 0
}

// reach ends the waits for a revision. The caller holds mu.
func (h *Hub) reach(revision int64) {
	if h.revision = revision; h.moved != nil {
		close(h.moved)
		h.moved = nil
	}
}

// Revision returns the revision up to which the watchers were notified.
func (h *Hub) Revision() int64 {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.revision
}

// Watchers returns the number of watchers.
func (h *Hub) Watchers() int64 {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.watchers.count
}

// await waits until the hub has reached a revision.
func (h *Hub) await(ctx context.Context, revision int64) error {
	for moved := h.unless(revision); moved != nil; moved = h.unless(revision) {
		select {
		case <-moved:
		case <-h.stopped:
			return ErrStopped
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// unless returns nil if the hub has reached a revision, and otherwise a channel that is closed when it moves.
func (h *Hub) unless(revision int64) <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.revision >= revision {
		return nil
	}
	if h.moved == nil {
		h.moved = make(chan struct{})
	}
	return h.moved
}
