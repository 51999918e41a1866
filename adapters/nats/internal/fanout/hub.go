package fanout

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

const (
	hubBatch    = 64  // transactions that a hub reads at once
	maxUnwanted = 256 // changes that wake no sleeper, after which a hub narrows its filter
)

// Hub watches the change log for the feeds that sleep. Many goroutines use it at once.
type Hub struct {
	host sdk.Host

	mu          sync.Mutex // guards the fields below, and Feed.wanted and Feed.sleeper
	position    int64      // no sleeper wants a change up to this zxid
	sleepers    map[*sleeper]bool
	byRoot      map[string]map[*sleeper]bool
	eager       map[*sleeper]bool    // those with the channel passed
	subscribers map[*Subscribers]int // how many sleepers each has
	filter      subtrees             // of the open feed; it covers byRoot
	unwanted    int                  // counts up to maxUnwanted
	stop        context.CancelFunc   // ends the goroutine of the open feed
}

// sleeper holds the state of a Feed during one sleep.
type sleeper struct {
	roots       subtrees
	except      subtrees     // see Reader.Except
	subscribers *Subscribers // may be nil
	woken       chan struct{}
	passed      chan struct{} // gets a value after each batch, unless one waits; nil without Reader.Eager

	// Hub.mu guards these until woken is closed.
	after    int64 // the feed has, or does not want, the changes up to this zxid
	byChange bool  // a change below the roots has woken it
}

// NewHub returns the hub of a member. The host must show all changes, also those in spaces.
func NewHub(host sdk.Host) *Hub {
	return &Hub{
		host: host, sleepers: map[*sleeper]bool{}, byRoot: map[string]map[*sleeper]bool{}, subscribers: map[*Subscribers]int{},
		eager: map[*sleeper]bool{}, stop: func() {},
	}
}

// add adds a sleeper. It reports false if the hub has passed changes that the sleeper has not seen. The caller holds mu.
func (h *Hub) add(s *sleeper) bool {
	first := len(h.sleepers) == 0
	if first {
		h.position = s.after
	}
	if s.after < h.position {
		return false
	}
	h.sleepers[s] = true
	if s.passed != nil {
		h.eager[s] = true
	}
	for root := range s.roots {
		if h.byRoot[root] == nil {
			h.byRoot[root] = map[*sleeper]bool{}
		}
		h.byRoot[root][s] = true
	}
	if s.subscribers != nil {
		h.subscribers[s.subscribers]++
	}
	if first || h.subscribers[s.subscribers] == 1 { // the open feed may hold a batch for which it has not checked these
		h.reopen(h.wanted())
	} else if !h.filter.cover(s.roots) {
		wider := maps.Clone(h.filter) // it keeps the roots of those who are awake, because they will soon sleep again
		maps.Copy(wider, s.roots)
		h.reopen(wider)
	}
	return true
}

// wake removes a sleeper and tells it where to continue, unless that has happened. The caller holds mu.
func (h *Hub) wake(s *sleeper) {
	if !h.sleepers[s] {
		return
	}
	delete(h.sleepers, s)
	delete(h.eager, s)
	for root := range s.roots {
		delete(h.byRoot[root], s)
		if len(h.byRoot[root]) == 0 {
			delete(h.byRoot, root)
		}
	}
	h.subscribers[s.subscribers]--
	if h.subscribers[s.subscribers] <= 0 {
		delete(h.subscribers, s.subscribers)
	}
	s.after = max(s.after, h.position)
	close(s.woken)
	if len(h.sleepers) == 0 {
		h.stop()
	}
}

// quietUntil returns the zxid up to which a sleeper has missed nothing.
func (h *Hub) quietUntil(s *sleeper) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.sleepers[s] {
		return max(s.after, h.position)
	}
	return s.after
}

// wanted returns the narrowest filter for the sleepers. The caller holds mu.
func (h *Hub) wanted() subtrees {
	if len(h.byRoot) > maxPatterns {
		return subtrees{"/": true}
	}
	return subtreesOf(slices.Collect(maps.Keys(h.byRoot)))
}

// reopen replaces the hub's feed. The caller holds mu.
func (h *Hub) reopen(filter subtrees) {
	if len(filter) > maxPatterns {
		filter = h.wanted()
	}
	want := sdk.Following{From: h.position, Patient: true, Paths: Patterns(slices.Sorted(maps.Keys(filter)))}
	if len(filter) == 0 {
		want.Paths = []string{sdk.GroveRoot} // the change log never has this node, so only progress marks come
	}
	h.stop()
	ctx, stop := context.WithCancel(context.Background())
	h.filter, h.unwanted, h.stop = filter, 0, stop
	go h.follow(ctx, want)
}

// follow reads one feed until ctx ends. After an error it wakes all sleepers, whose own feeds then continue or report it.
func (h *Hub) follow(ctx context.Context, want sdk.Following) {
	defer h.wakeAll(ctx)
	feed, err := h.host.Follow(ctx, want)
	if err != nil {
		return
	}
	defer feed.Close()
	for txns := make([]sdk.Transaction, hubBatch); err == nil && ctx.Err() == nil; clear(txns) {
		var n int
		n, err = feed.Next(ctx, txns)
		if n > 0 {
			h.refreshSubscribers(ctx)
			h.advance(ctx, txns[:n])
		}
	}
}

// wakeAll wakes all sleepers, unless the feed of ctx was replaced.
func (h *Hub) wakeAll(ctx context.Context) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	for s := range h.sleepers {
		h.wake(s)
	}
}

// refreshSubscribers wakes the sleepers whose clients have other subscriptions now.
func (h *Hub) refreshSubscribers(ctx context.Context) {
	h.mu.Lock()
	all := slices.Collect(maps.Keys(h.subscribers))
	h.mu.Unlock()
	for _, s := range all {
		s.refresh(ctx)
	}
}

// advance moves past some transactions and wakes those who want them, unless the feed of ctx was replaced.
func (h *Hub) advance(ctx context.Context, txns []sdk.Transaction) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	for _, txn := range txns {
		for i := range txn.Changes {
			h.wakeFor(txn.Changes[i].Path, txn.Zxid)
		}
		h.position = txn.Zxid
	}
	for s := range h.eager {
		select {
		case s.passed <- struct{}{}:
		default:
		}
	}
	if h.unwanted < maxUnwanted || len(h.sleepers) == 0 {
		return
	}
	h.unwanted = 0
	narrower := h.wanted()
	if !narrower.cover(h.filter) {
		h.reopen(narrower)
	}
}

// wakeFor wakes the sleepers that want a change. The caller holds mu.
func (h *Hub) wakeFor(path string, zxid int64) {
	before := len(h.sleepers)
	for root := path; root != ""; root, _ = sdk.SplitPath(root) {
		for s := range h.byRoot[root] {
			if zxid > s.after && !s.except.contain(path) {
				s.byChange = true
				h.wake(s)
			}
		}
	}
	if len(h.sleepers) == before {
		h.unwanted++
	}
}
