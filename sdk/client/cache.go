package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// Node is a node as a cache has it. Data belongs to the cache and must not be changed.
type Node struct {
	Path string
	Data []byte
	Stat sdk.Stat
}

// Cache is a copy of a node and of all below it in the memory of the program. It follows the changes for as long as the
// session lives. While there is no connection it shows the last state that it knows; AsOf tells how old that is. All
// methods may be called by many goroutines at once.
//
// Against Grove, a cache shows states that the nodes have had. Use Snapshot to read several nodes at one moment. If writers
// overtake its reads eight times in a row, it may show single writes and ACLs out of order. With ZooKeeper, and below /grove
// and /zookeeper, it can also show half of a multi then. A [Client.StrictCache] keeps its last state instead, except with
// ZooKeeper before 3.9, whose events have no zxid.
//
// A cache has the nodes that the client may read, so it can have a node without its parent. With ZooKeeper, it
// can lack readable nodes below a node that the client may not read.
//
// A cache has one goroutine. It reads what the events of a recursive watch name, also after a reconnect, and a whole subtree
// only after [EventLost]. Even then it transfers only the data that has changed.
type Cache struct {
	client *Client
	root   string
	strict bool // see Client.StrictCache
	stop   context.CancelFunc
	done   chan struct{} // closed when the goroutine has ended
	ready  chan struct{}

	inherited map[string]Node // from Reopen, until the cache is ready; only the goroutine uses it

	mu       sync.RWMutex // guards what follows
	nodes    map[string]Node
	names    map[string]map[string]bool // of the children of each path
	watch    *LastingWatch              // nil until it is set
	working  bool                       // events were taken, and nodes does not show them yet
	asOf     time.Time                  // of nodes while working
	moved    chan struct{}              // closed, and made anew, when a step ends
	steps    int                        // that have ended
	state    *CacheState                // of nodes
	err      error
	listener []*Changes
}

// Cache begins to copy a node and all below it. The node need not be there yet. Cache.Ready tells when the copy is
// complete.
func (c *Client) Cache(root string) (*Cache, error) { return c.newCache(root, false) }

// StrictCache is like Cache with [Config.StrictCaches].
func (c *Client) StrictCache(root string) (*Cache, error) { return c.newCache(root, true) }

func (c *Client) newCache(root string, strict bool) (*Cache, error) {
	if err := sdk.ValidatePath(root); err != nil {
		return nil, err
	}
	return c.startCache(root, strict, nil), nil
}

// Reopen begins a new cache of the same subtree with another client, usually after the session of k has expired. The new
// cache checks every node, but transfers only the data that k lacks. Reopen does not change or close k.
func (k *Cache) Reopen(c *Client) *Cache {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return c.startCache(k.root, k.strict, maps.Clone(k.nodes))
}

func (c *Client) startCache(root string, strict bool, inherited map[string]Node) *Cache {
	ctx, stop := context.WithCancel(context.Background())
	k := &Cache{
		client: c, root: root, stop: stop, done: make(chan struct{}), ready: make(chan struct{}), inherited: inherited,
		nodes: map[string]Node{}, names: map[string]map[string]bool{}, working: true, moved: make(chan struct{}),
	}
	k.state, k.strict = &CacheState{cache: k}, strict || c.dialer.config.StrictCaches
	go k.run(ctx)
	return k
}

// Ready is closed when the cache has a complete copy for the first time.
func (k *Cache) Ready() <-chan struct{} { return k.ready }

// Done is closed when the cache follows no changes any more: it was closed, or the session is over. What it has can still
// be read.
func (k *Cache) Done() <-chan struct{} { return k.done }

// Err tells why the cache has ended: ErrClosed, or why the session is over. It is nil before that.
func (k *Cache) Err() error {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.err
}

// Close ends the cache. What it has can still be read.
func (k *Cache) Close() {
	k.stop()
	<-k.done
}

// Get is a node as the cache has it.
func (k *Cache) Get(path string) (Node, bool) {
	k.mu.RLock()
	defer k.mu.RUnlock()
	n, ok := k.nodes[path]
	return n, ok
}

// Children are the names of the children of a node, in ascending order.
func (k *Cache) Children(path string) []string {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return slices.Sorted(maps.Keys(k.names[path]))
}

// Snapshot is everything that the cache has at one moment, in the order of the paths.
func (k *Cache) Snapshot() []Node {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.sorted()
}

func (k *Cache) sorted() []Node {
	return slices.SortedFunc(maps.Values(k.nodes), func(a, b Node) int { return strings.Compare(a.Path, b.Path) })
}

// AsOf is the latest time of which the cache is known to show everything that its server knew then. It is the zero time
// until the cache is ready, and stands still while there is no connection.
func (k *Cache) AsOf() time.Time {
	upTo := k.client.memory.eventsUpTo() // asked first: the events that came before are in the queue by now
	k.mu.RLock()
	defer k.mu.RUnlock()
	switch {
	case k.err != nil, k.working:
		return k.asOf
	case !k.watch.events.empty():
		return k.watch.since()
	}
	return upTo
}

// Sync waits until the cache shows every write that was acknowledged before the call, to whatever client.
func (k *Cache) Sync(ctx context.Context) error {
	if err := k.client.Sync(ctx, k.root); err != nil {
		return err
	}
	k.mu.RLock()
	enough := k.steps + 2 // a step that is under way may have begun before the last event
	k.mu.RUnlock()
	for {
		k.mu.RLock()
		busy, moved := k.steps < enough && (k.working || !k.watch.events.empty()), k.moved
		k.mu.RUnlock()
		if !busy {
			return nil
		}
		select {
		case <-moved:
		case <-k.done:
			return k.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// run follows the events until ctx or the session ends.
func (k *Cache) run(ctx context.Context) {
	defer close(k.done)
	err := k.follow(ctx)
	for errors.Is(err, ErrUnread) {
		err = k.follow(ctx)
	}
	if ctx.Err() != nil {
		err = ErrClosed
	} else if over := k.client.Err(); over != nil {
		err = over
	}
	k.stop()
	upTo := k.AsOf()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.err, k.asOf = err, upTo
	for _, l := range k.listener {
		l.queue.end(err)
	}
}

// follow sets the watch, reads everything, and then what the events name.
func (k *Cache) follow(ctx context.Context) error {
	watch, err := k.client.Watch(ctx, k.root, sdk.WatchRecursive)
	if err != nil {
		return err
	}
	defer watch.Close()
	k.mu.Lock()
	k.watch = watch
	k.mu.Unlock()
	pending := []sdk.Event{{Kind: EventLost, Path: k.root, Zxid: -1}}
	for err == nil {
		began, step := k.client.memory.eventsUpTo(), newCacheStep(k, watch.events, pending)
		err = step.run(ctx)
		if err != nil {
			return err
		}
		k.show(step, began)
		pending = step.pending
		if len(pending) == 0 {
			err = k.await(ctx, watch)
		}
	}
	return err
}

// await waits for an event and leaves it where it is. From then on the cache is at work: AsOf never finds the queue empty
// while nodes does not show an event that was in it.
func (k *Cache) await(ctx context.Context, watch *LastingWatch) error {
	for watch.events.empty() && !watch.events.ended() {
		select {
		case <-watch.events.more:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	upTo := k.AsOf()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.working, k.asOf = true, upTo
	return nil
}

// show stores what a step has read, and tells the readers. The step has all events up to a time.
func (k *Cache) show(step *cacheStep, upTo time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	changes := k.removeGone(step.read)
	changes = append(changes, k.putFound(step.read)...)
	if len(changes) > 0 || k.steps == 0 {
		k.state.asOf, k.state = k.asOf, &CacheState{Zxid: step.horizon, cache: k}
	}
	k.tell(changes)
	if k.steps == 0 {
		k.inherited = nil
		close(k.ready)
	}
	k.steps++
	k.working, k.asOf = len(step.pending) > 0, upTo
	close(k.moved)
	k.moved = make(chan struct{})
}
