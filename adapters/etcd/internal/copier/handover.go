package copier

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A lease gets so many seconds more in Grove than it has in etcd.
const (
	restartGrace = 1 // for a client that is restarted
	switchGrace  = 5 // for one that connects again, and for the copy to notice a renewal in etcd
)

// askTimeout limits a question to etcd about a lease. Three of them fit into switchGrace.
const askTimeout = 1500 * time.Millisecond

// handover lets Grove end the leases, each after the time that it has left in etcd. It remembers when that is over.
type handover struct {
	leases *leases
	grace  int64
	// repeat is mirror.repeat, or nil. It runs before a lease gets its first end, which makes Grove forget a client's renewal.
	repeat func(context.Context, int64, *pb.LeaseTimeToLiveResponse) bool

	mu   sync.Mutex          // guards next
	next map[int64]time.Time // when to ask etcd again, for the leases that can still be renewed there
}

func newHandover(l *leases, grace int64) *handover {
	return &handover{leases: l, grace: grace, next: map[int64]time.Time{}}
}

// pass gives some leases the time that they have left in etcd. One about which etcd is not asked, or does not answer, gets
// its whole TTL: a client may have renewed it at another member.
func (h *handover) pass(ctx context.Context, ids []int64, ask bool) error {
	var silent atomic.Bool
	silent.Store(!ask)
	return each(ctx, ids, func(ctx context.Context, id int64) error {
		if !silent.Load() {
			asking, cancel := context.WithTimeout(ctx, askTimeout)
			defer cancel()
			theirs, err := h.leases.from.timeToLive(asking, id)
			if err == nil && h.repeat != nil && !h.has(id) && h.repeat(asking, id, theirs) {
				return h.follow(ctx, id, theirs.GetGrantedTTL())
			}
			if err == nil {
				return h.follow(ctx, id, theirs.GetTTL())
			}
			silent.Store(true)
		}
		ours, err := h.leases.to.timeToLive(ctx, id)
		if err != nil {
			return err
		}
		return h.follow(ctx, id, cmp.Or(ours.GetGrantedTTL(), -1))
	})
}

// follow gives a lease the seconds that it has left. They are rounded down, and negative after its end.
func (h *handover) follow(ctx context.Context, id, seconds int64) error {
	h.mu.Lock()
	_, again := h.next[id]
	switch {
	case seconds < 0:
		delete(h.next, id)
	case seconds == 0:
		h.next[id] = time.Now().Add(leaseInterval)
	default:
		h.next[id] = time.Now().Add(time.Duration(min(seconds+1, hold)) * time.Second)
	}
	h.mu.Unlock()
	if again && seconds <= 0 { // it was not renewed
		return nil
	}
	return h.leases.leave(ctx, id, max(seconds, 0)+1+h.grace)
}

func (h *handover) has(id int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, has := h.next[id]
	return has
}

// open returns the leases that have not ended in etcd.
func (h *handover) open() []int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.next))
}

// due returns those of them that have run out unless they were renewed, and whether there is any open one.
func (h *handover) due() (ids []int64, open bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, at := range h.next {
		if !at.After(time.Now()) {
			ids = append(ids, id)
		}
	}
	return ids, len(h.next) > 0
}
