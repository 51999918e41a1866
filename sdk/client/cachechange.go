package client

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// Change is what a cache has seen of one node. Before is nil for a node that was created, After for one that was deleted.
type Change struct {
	Before, After *Node
}

// Path is that of the node.
func (c Change) Path() string {
	if c.After != nil {
		return c.After.Path
	}
	return c.Before.Path
}

// Changes tells one reader what changes in a cache.
type Changes struct {
	queue *queue[shownChange]
	state atomic.Pointer[CacheState]
}

// shownChange is a change with the state to which it belongs.
type shownChange struct {
	Change
	state *CacheState
}

// CacheState is a state that a cache has shown.
type CacheState struct {
	Zxid int64 // the cache has read the state at this zxid

	cache *Cache
	asOf  time.Time // is set when the cache shows another state; Cache.mu guards it
}

// AsOf works like [Cache.AsOf], and stands still once the cache shows another state.
func (s *CacheState) AsOf() time.Time {
	asOf := s.cache.AsOf()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	if s.cache.state != s {
		return s.asOf
	}
	return asOf
}

// State returns the state to which the last returned change belongs. Before that, it is the state in which the reader began.
func (l *Changes) State() *CacheState { return l.state.Load() }

// put queues changes that lead to a state.
func (l *Changes) put(changes []Change, state *CacheState) {
	shown := make([]shownChange, len(changes))
	for i, c := range changes {
		shown[i] = shownChange{c, state}
	}
	l.queue.putBatch(shown)
}

// Changes begins with everything that the cache has, as nodes that were created, parents first. Then it tells each change
// when the cache shows it. The changes of one node are in their order; when a node changes several times in a short time,
// only the last of these states is told.
func (k *Cache) Changes() *Changes {
	k.mu.Lock()
	defer k.mu.Unlock()
	var first []Change
	for _, n := range k.sorted() {
		first = append(first, Change{After: &n})
	}
	return k.listen(first)
}

// SnapshotAndChanges returns what the cache has, in the order of the paths, and the changes from that moment on.
func (k *Cache) SnapshotAndChanges() ([]Node, *Changes) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.sorted(), k.listen(nil)
}

// listen returns a new reader that begins with some changes. The caller holds mu.
func (k *Cache) listen(first []Change) *Changes {
	l := &Changes{queue: newQueue[shownChange]()}
	l.state.Store(k.state)
	l.put(first, k.state)
	if k.err != nil {
		l.queue.end(k.err)
		return l
	}
	k.listener = append(k.listener, l)
	return l
}

// Next waits for the next change. The error is ErrUnread if the program has not read in time, and that of Cache.Err when
// the cache has ended.
func (l *Changes) Next(ctx context.Context) (Change, error) {
	shown, err := l.queue.next(ctx)
	if err == nil {
		l.state.Store(shown.state)
	}
	return shown.Change, err
}

// NextBatch works like Next, and returns all changes that wait. They lead to a state that the cache has shown, so a reader
// that applies them together shows no half of a multi either.
func (l *Changes) NextBatch(ctx context.Context) (changes []Change, err error) {
	batch, err := l.queue.take(ctx, math.MaxInt)
	for _, shown := range batch {
		changes = append(changes, shown.Change)
		l.state.Store(shown.state)
	}
	return changes, err
}

// removeGone removes the nodes that a step has not found, or has found created again. It returns the changes, children
// first. The caller holds mu.
func (k *Cache) removeGone(read map[string]reading) (changes []Change) {
	for path, r := range read {
		before, was := k.nodes[path]
		if was && (r.node == nil || r.node.Stat.Czxid != before.Stat.Czxid) {
			delete(k.nodes, path)
			k.index(path, false)
			changes = append(changes, Change{Before: &before})
		}
	}
	slices.SortFunc(changes, func(a, b Change) int { return strings.Compare(b.Path(), a.Path()) })
	return changes
}

// putFound stores the nodes that a step has found. It returns the changes in the order of their writes, so parents come
// first. The caller holds mu.
func (k *Cache) putFound(read map[string]reading) (changes []Change) {
	for path, r := range read {
		switch before, was := k.nodes[path]; {
		case r.node == nil:
			continue
		case !was:
			k.index(path, true)
			changes = append(changes, Change{After: r.node})
		case before.Stat.Mzxid != r.node.Stat.Mzxid:
			changes = append(changes, Change{Before: &before, After: r.node})
		default:
			r.node.Data = before.Data
		}
		k.nodes[path] = *r.node
	}
	zxid := func(c Change) int64 {
		if c.Before == nil {
			return c.After.Stat.Czxid
		}
		return c.After.Stat.Mzxid
	}
	slices.SortFunc(changes, func(a, b Change) int {
		return cmp.Or(cmp.Compare(zxid(a), zxid(b)), strings.Compare(a.Path(), b.Path()))
	})
	return changes
}

// index adds a node to the names of its parent's children, or removes it.
func (k *Cache) index(path string, there bool) {
	parent, name := sdk.SplitPath(path)
	switch names := k.names[parent]; {
	case name == "":
	case there && names == nil:
		k.names[parent] = map[string]bool{name: true}
	case there:
		names[name] = true
	default:
		if delete(names, name); len(names) == 0 {
			delete(k.names, parent)
		}
	}
}

func (k *Cache) tell(changes []Change) {
	kept := k.listener[:0]
	for _, l := range k.listener {
		l.put(changes, k.state)
		if !l.queue.ended() {
			kept = append(kept, l)
		}
	}
	k.listener = kept
}

// Close ends the reading of changes. The cache goes on.
func (l *Changes) Close() { l.queue.end(ErrClosed) }
