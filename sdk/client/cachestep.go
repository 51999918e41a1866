package client

import (
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

// Writers can overtake the reads of a step again and again. Grove can then usually read all changed nodes at once. With
// ZooKeeper, and below /grove and /zookeeper, the step asks for less after so many rounds, unless the cache is strict.
const (
	exactRounds = 3 // afterwards it waits only for the rest of a multi
	multiRounds = 8 // afterwards it waits for no write; with Grove, only for the rest of a multi
)

// cacheStep reads what a cache will show next, all at once. Only the goroutine of the cache uses it.
//
// A server sends an event before any reply that shows its change. So the step has the subtree as it was at the zxid of its
// latest reply, once it has read each node after the last event of that node up to this zxid.
type cacheStep struct {
	cache   *Cache
	events  *queue[sdk.Event]
	pending []sdk.Event // taken from events; read may not show them yet
	read    map[string]reading
	known   map[string]Node // nodes whose data the step need not read if they are unchanged
	horizon int64           // the zxid of the latest reply
	sizes   map[int64]int   // the number of events of each transaction
	busy    map[string]bool // the nodes whose writers have overtaken the step
}

// reading is what a step has read of one node.
type reading struct {
	node *Node // nil if it is gone, or the client may not read it
	upTo int64 // it shows at least the changes up to this zxid

	refused  bool  // the client may not read it, but perhaps nodes below it
	unlisted int64 // readChanged has left it out at this zxid; its events stay pending, so that a read confirms that
}

// isLeafSince reports whether the node is older than a zxid, and has never had a child. Its reading then covers its subtree.
func (r reading) isLeafSince(zxid int64) bool {
	return r.node != nil && r.node.Stat.Czxid < zxid && r.node.Stat.Cversion == 0 && r.node.Stat.NumChildren == 0
}

// newCacheStep returns a step that begins with the events that the step before has left pending.
func newCacheStep(k *Cache, events *queue[sdk.Event], left []sdk.Event) *cacheStep {
	s := &cacheStep{cache: k, events: events, read: map[string]reading{}, sizes: map[int64]int{}, busy: map[string]bool{}}
	s.known = k.nodes // without the lock, because only this goroutine changes them
	if k.inherited != nil {
		s.known = k.inherited
	}
	s.add(left)
	return s
}

// run reads until the cache can show the result. That has at least the events that came before the call.
func (s *cacheStep) run(ctx context.Context) error {
	err := s.collect()
	for round := 1; err == nil; round++ {
		err = s.readPending(ctx, round)
		if err != nil || s.settle(round) {
			break
		}
		err = s.readChanged(ctx)
		if s.settle(round) {
			break
		}
	}
	return err
}

// collect takes the events that have arrived. It fails if the watch has ended, because some may be missing then.
func (s *cacheStep) collect() error {
	events, _ := s.events.poll(maxUnread)
	s.add(events)
	_, err := s.events.poll(0)
	return err
}

func (s *cacheStep) add(events []sdk.Event) {
	for _, e := range events {
		if e.Kind != EventReconnected {
			s.pending = append(s.pending, e)
			s.sizes[e.Zxid]++
		}
	}
}

// settle drops the pending events that the step has read, and reports whether the others can wait for the next step.
func (s *cacheStep) settle(round int) bool {
	s.pending = slices.DeleteFunc(s.pending, func(e sdk.Event) bool {
		r := s.read[e.Path]
		return e.Zxid > 0 && e.Zxid <= r.upTo && (e.Kind != EventLost || r.isLeafSince(e.Zxid))
	})
	sizes := make(map[int64]int) // a strict step can last for hours, so it forgets the transactions that it has read
	for _, e := range s.pending {
		sizes[e.Zxid] = s.sizes[e.Zxid]
	}
	s.sizes = sizes
	extended, stale := s.cache.client.memory.continuity.extended(), s.staleTrees()
	strict := round <= multiRounds || s.cache.strict
	return !slices.ContainsFunc(s.pending, func(e sdk.Event) bool {
		switch {
		case e.Zxid > s.horizon:
			return false
		case round <= exactRounds:
			return true
		case e.Zxid <= 0:
			return e.Kind == EventLost
		case extended && !watchext.IsSystem(e.Path):
			unread := e.Zxid > max(s.read[e.Path].upTo, s.read[e.Path].unlisted) || e.Kind == EventLost && stale[e.Path]
			return unread && (strict || s.sizes[e.Zxid] > 1)
		}
		return s.cache.strict || s.sizes[e.Zxid] > 1 && round <= multiRounds
	})
}

// staleTrees returns the paths of pending changes of ACLs below which the step may have a node that is hidden by now.
//
// The EventLost of such a change names its node, or an ancestor that is hidden too. If that ancestor is readable again, it
// has a second event. Only the root also gets the events of other paths.
func (s *cacheStep) staleTrees() map[string]bool {
	changed, seen, stale := map[string]int64{}, map[string]bool{}, map[string]bool{}
	for _, e := range s.pending {
		if e.Kind != EventLost || e.Zxid > s.horizon {
			continue
		}
		if node := s.read[e.Path].node; node == nil || node.Stat.Czxid >= e.Zxid || seen[e.Path] || e.Path == s.cache.root {
			changed[e.Path] = e.Zxid
		}
		seen[e.Path] = true
	}
	if len(changed) == 0 {
		return nil
	}
	for _, paths := range []iter.Seq[string]{maps.Keys(s.read), maps.Keys(s.cache.nodes)} {
		for path := range paths {
			r, read := s.read[path]
			for ; path != "" && (!read || r.node != nil); path, _ = sdk.SplitPath(path) {
				if r.upTo < changed[path] {
					stale[path] = true
				}
			}
		}
	}
	return stale
}
