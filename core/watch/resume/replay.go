package resume

import (
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

const (
	// MaxEvents limits the events of a replay. Beyond it the client gets only the last event of each kind and path, and of
	// those the newest.
	MaxEvents = 1 << 14

	// A replay holds the read lock for so many transactions, or for the permissions of so many events, at a time.
	transactionBatch = 256
	permissionBatch  = 256
)

// Replay holds the events that a client's watches have missed, in order. It has only events of nodes that the client may
// read now, because the feed does not know who could read them then. If the feed does not reach back far enough, it begins
// with the events of a [gap].
type Replay struct {
	who     []sdk.Identity
	paths   sdk.Watches
	watches *watch.Lasting
	since   int64 // the zxid up to which the feed has been searched
	batch   [transactionBatch]sdk.Transaction

	unchecked []sdk.Event // events whose permission is not checked yet
	events    []sdk.Event

	// Only PrepareAfter sets these.
	lost       losses
	sameRights func(*fsm.State) bool // reports whether the roles and spaces are known to be as at the client's position
}

// Prepare searches the feed for the events that a returning client has missed. That may take a while, and the caller holds
// no lock. The search stops early when ctx or the connection ends.
func (s *Service) Prepare(ctx context.Context, connection *session.Served, who []sdk.Identity, w *sdk.Watches) *Replay {
	r := &Replay{who: who, paths: *w, watches: watch.NewLasting(w.Persistent, w.Recursive)}
	read := s.lookUp(ctx, connection)
	r.since = r.watches.Skip(read.local, max(read.position.zxid, w.RelativeZxid))
	r.search(s.cfg.Store, func() bool { return ctx.Err() != nil || connection.Ended() })
	return r
}

// PrepareAfter is Prepare for a client that has all events up to a zxid. The replay begins with a watchext.EventLost for
// each subtree of which it may lack events.
func (s *Service) PrepareAfter(ctx context.Context, connection *session.Served, who []sdk.Identity, w *sdk.Watches, zxid int64) *Replay {
	r := &Replay{who: who, paths: *w, watches: watch.NewLasting(w.Persistent, w.Recursive), since: zxid, lost: newLosses(w)}
	r.sameRights = func(state *fsm.State) bool {
		return zxid <= state.Zxid && (state.Accounts.Version() == 0 || zxid > s.rightsChanged && zxid >= state.AppliedAfter())
	}
	r.search(s.cfg.Store, func() bool { return ctx.Err() != nil || connection.Ended() })
	return r
}

// search reads the feed up to its present end, unless stop returns true. It takes the read lock for one batch at a time.
func (r *Replay) search(s *store.Store, stop func() bool) {
	for !stop() {
		batch := store.Get(s, r.nextBatch)
		if len(batch) == 0 {
			break
		}
		for i := range batch {
			r.match(&batch[i])
			for len(r.unchecked) >= permissionBatch {
				s.View(r.checkPermissions)
			}
		}
		if len(r.unchecked) > 0 {
			s.View(r.checkPermissions)
		}
	}
	if len(r.events) > MaxEvents {
		r.condense()
	}
}

// Deliver searches the transactions that the feed has got since Prepare, and passes all events to send. The caller holds
// the lock of the state.
func (r *Replay) Deliver(state *fsm.State, send func(*sdk.Event)) {
	for batch := r.nextBatch(state); len(batch) > 0; batch = r.nextBatch(state) {
		for i := range batch {
			r.match(&batch[i])
		}
		r.checkAll(state)
	}
	if r.lost.open() && !r.sameRights(state) {
		r.lost.add("/")
	}
	r.lost.deliver(send) // first, because the connection may break after any event
	for i := range r.events {
		send(&r.events[i])
	}
}

// nextBatch returns the next transactions of the feed. If the feed has dropped them, it adds the events of the gap, and
// continues with the oldest that are left.
func (r *Replay) nextBatch(state *fsm.State) []sdk.Transaction {
	if floor := state.Feed.Floor(); r.since < floor {
		r.skipTo(state, floor)
	}
	if begin, replaced := state.Feed.Replaced(r.since); replaced {
		r.lost.add("/")
		r.since = begin
	}
	count, err := state.Feed.After(r.since, r.batch[:])
	if omitted, ok := errors.AsType[*sdk.CompactedError](err); ok {
		r.skipTo(state, omitted.Floor)
		return r.nextBatch(state)
	}
	if count > 0 {
		r.since = r.batch[count-1].Zxid
	}
	return r.batch[:count]
}

// skipTo adds the events of a gap that ends with a zxid.
func (r *Replay) skipTo(state *fsm.State, last int64) {
	r.lost.add("/")
	dropped := gap{tree: state.Tree, after: r.since, last: last}
	r.unchecked = append(r.unchecked, dropped.derive(r.paths.Persistent, r.paths.Recursive)...)
	r.checkAll(state)
	r.since = last
}

// match adds the events that a transaction causes for the watches.
func (r *Replay) match(t *sdk.Transaction) {
	r.watches.Missed(t, func(e sdk.Event) { r.unchecked = append(r.unchecked, e) })
	if r.lost.open() {
		r.watches.ChangedACLs(t, func(path string) {
			r.unchecked = append(r.unchecked, sdk.Event{Kind: watchext.EventLost, Path: path, Zxid: t.Zxid})
		})
	}
}

// checkAll checks the permissions of all events that are left.
func (r *Replay) checkAll(state *fsm.State) {
	for len(r.unchecked) > 0 {
		r.checkPermissions(state)
	}
}

// checkPermissions checks one batch of events, and keeps those that the client may see.
func (r *Replay) checkPermissions(state *fsm.State) {
	batch := r.unchecked[:min(permissionBatch, len(r.unchecked))]
	var path string
	var permitted bool
	for _, e := range batch {
		if e.Path != path {
			path, permitted = e.Path, mayRead(state, r.who, e.Path)
		}
		switch {
		case wasHidden(state, r.who, e.Path, e.Zxid):
		case permitted && e.Kind != watchext.EventLost:
			r.events = append(r.events, e)
		case r.lost.open() && (e.Kind == watchext.EventLost || e.Kind == sdk.EventDeleted): // the client may have read it before
			lost, visible := LostPath(state, r.who, e.Path)
			if visible {
				r.lost.add(lost)
			}
		}
	}
	r.unchecked = slices.Delete(r.unchecked, 0, len(batch))
	if len(r.events) >= 2*MaxEvents {
		r.condense()
	}
}

// condense keeps the last event of each kind and path, and of those the newest MaxEvents.
func (r *Replay) condense() {
	type key struct {
		kind sdk.EventKind
		path string
	}
	seen := make(map[key]struct{}, MaxEvents)
	first := len(r.events)
	for i := first - 1; i >= 0; i-- {
		e := r.events[i]
		if _, later := seen[key{e.Kind, e.Path}]; !later && len(seen) < MaxEvents {
			seen[key{e.Kind, e.Path}] = struct{}{}
			first--
			r.events[first] = e
		} else {
			r.lost.add(e.Path)
		}
	}
	r.events = slices.Delete(r.events, 0, first)
}

// wasHidden reports whether a space that is removed by now may have hidden a change from a client.
func wasHidden(state *fsm.State, who []sdk.Identity, path string, zxid int64) bool {
	return state.Accounts.WasInSpace(path, zxid) && !sdk.IsSuper(who)
}

// mayRead reports whether a client may read a node or, if it is deleted, its nearest ancestor.
func mayRead(state *fsm.State, who []sdk.Identity, path string) bool {
	_, acl, _, _ := state.Tree.Get(tree.NearestNode(state.Tree, path))
	return state.Accounts.Permits(acl, who, path, sdk.PermRead)
}
