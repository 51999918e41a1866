package client

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

// EventReconnected is the kind of an event that the client itself adds to a lasting watch: the session has another
// connection, and the watch is set there. The missed events, or else [EventLost], have come before this event.
const EventReconnected sdk.EventKind = -1

// EventLost is the kind of an event that says that a lasting watch may have lost events. Read the node at its path again,
// and under a recursive watch all below it. The watch continues.
//
// Grove causes it when it cannot replay all that the watch has missed, and when an ACL, the roles or the client's identities
// have changed. With ZooKeeper, it comes after every reconnect, and at no other time.
const EventLost = watchext.EventLost

var (
	errWatchClosed = errors.New("the watch is closed")
	errWatchOver   = errors.New("the session is over")
)

// stay names the lasting watches that are one on the server.
type stay struct {
	path string
	kind sdk.WatchType
}

// LastingWatch is a watch that stays until it is closed or the session is over. The client sets it again after a
// reconnect. Its events are in the order of the changes. Those of Grove come once.
type LastingWatch struct {
	stay
	client *Client
	events *queue[sdk.Event]
	first  atomic.Pointer[time.Time] // see since
	latest told                      // guarded by the table of watches
}

// told are the events of the latest transaction of which a watch was told. After a reconnect the server may tell it again
// what it was told shortly before.
type told struct {
	zxid   int64
	events map[sdk.Event]tally
}

// tally counts one event of a transaction. A multi can create and delete a node several times.
type tally struct {
	times   int  // that the watch has got it
	repeats int  // of those, that the present connection may still replay
	undone  bool // a delete has followed this create, or a create this delete
}

// expectReplay notes that a new connection may send all these events again.
func (t *told) expectReplay() {
	for e, count := range t.events {
		count.repeats = count.times
		t.events[e] = count
	}
}

// again reports whether the watch was told of an event before. Events of Apache ZooKeeper before version 3.9 have no
// zxid.
func (t *told) again(e sdk.Event) bool {
	if e.Zxid <= 0 || e.Kind == EventLost {
		return false
	}
	count, known := t.events[e]
	switch {
	case count.repeats > 0:
		count.repeats--
		t.events[e] = count
		return true
	case e.Zxid < t.zxid, known && !count.undone:
		return true
	case e.Zxid > t.zxid:
		t.zxid, t.events = e.Zxid, make(map[sdk.Event]tally, 1)
	}
	t.events[e] = tally{times: count.times + 1}
	switch e.Kind {
	case sdk.EventCreated:
		t.undo(sdk.EventDeleted, e.Path)
	case sdk.EventDeleted:
		t.undo(sdk.EventCreated, e.Path)
	}
	return false
}

// undo lets an event of the transaction come once more.
func (t *told) undo(kind sdk.EventKind, path string) {
	e := sdk.Event{Kind: kind, Path: path, Zxid: t.zxid}
	count, known := t.events[e]
	if known {
		count.undone = true
		t.events[e] = count
	}
}

// since is a time up to which all events had arrived and been taken, when the first of those came that are in the queue.
func (w *LastingWatch) since() time.Time {
	if t := w.first.Load(); t != nil {
		return *t
	}
	return time.Time{}
}

// tell puts an event in the queue. All events up to a time have come before it. The caller holds the table of watches.
func (w *LastingWatch) tell(e sdk.Event, upTo time.Time) {
	if w.client.memory.watches.split && e.Zxid > 0 && e.Zxid < w.latest.zxid { // it may be late, and no repetition
		e = sdk.Event{Kind: EventLost, Path: e.Path, Zxid: -1}
	}
	if w.latest.again(e) {
		return
	}
	if w.events.empty() {
		w.first.Store(&upTo)
	}
	w.events.put(e)
}

// Watch leaves a lasting watch at a path, whether a node is there or not. With sdk.WatchPersistent it tells of the node
// and of the list of its children. With sdk.WatchRecursive it tells of the node and of all below it that they were
// created, changed and deleted.
func (c *Client) Watch(ctx context.Context, path string, kind sdk.WatchType) (*LastingWatch, error) {
	op := &sdk.Op{Kind: sdk.OpAddWatch, Path: path, Type: kind}
	if kind != sdk.WatchPersistent && kind != sdk.WatchRecursive {
		return nil, failure(op, sdk.CodeBadArguments)
	}
	if err := c.lockLasting(ctx); err != nil {
		return nil, failure(op, err)
	}
	defer c.unlockLasting()
	c.extendWatches(ctx, path)
	w := &LastingWatch{stay: stay{path, kind}, client: c, events: newQueue[sdk.Event]()}
	if _, err := c.do(ctx, op, w); err != nil {
		w.Close() // the reply may still come
		return nil, err
	}
	return w, nil
}

// lockLasting keeps others from adding or removing a watch on the server meanwhile: what is removed there last must not
// be what was added here last.
func (c *Client) lockLasting(ctx context.Context) error {
	select {
	case c.lasting <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-c.done:
		return c.Err()
	}
}

func (c *Client) unlockLasting() { <-c.lasting }

// Next waits for the next event. After Close, or when the session is over, it gives the events that are left and then an
// error. The error is ErrUnread if the program has not read in time.
func (w *LastingWatch) Next(ctx context.Context) (sdk.Event, error) { return w.events.next(ctx) }

// Close ends the watch. It does not wait for the server.
func (w *LastingWatch) Close() {
	w.events.end(errWatchClosed)
	if w.client.memory.watches.dropLasting(w) {
		w.client.background(w.remove)
	}
}

// remove ends the watch on the server, if no other needs it by then.
func (w *LastingWatch) remove() {
	ctx := context.Background() // every call ends with the session
	if w.client.lockLasting(ctx) != nil {
		return
	}
	defer w.client.unlockLasting()
	if w.client.memory.watches.needs(w.stay) {
		return
	}
	// An error says that the server has no such watch, or that the session is over.
	_, _ = w.client.do(ctx, &sdk.Op{Kind: sdk.OpRemoveWatches, Path: w.path, Type: w.kind}, nil)
}

// set implements watcher. When Watch has given up meanwhile, the server has a watch that nobody needs.
func (w *LastingWatch) set(table *watchTable, _ *call, code sdk.Code) {
	if code == sdk.OK && !table.addLasting(w) {
		w.client.background(w.remove)
	}
}

// addLasting adds a watch that the server has set, unless it is closed.
func (t *watchTable) addLasting(w *LastingWatch) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case w.events.ended():
		return false
	case t.closed:
		w.events.end(errWatchOver)
		return true
	case t.stay == nil:
		t.stay = map[stay][]*LastingWatch{}
	}
	t.stay[w.stay] = append(t.stay[w.stay], w)
	return true
}

// dropLasting forgets a watch, and reports whether the server may have to as well.
func (t *watchTable) dropLasting(w *LastingWatch) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	list := t.stay[w.stay]
	i := slices.Index(list, w)
	if i < 0 {
		return false
	}
	if list = slices.Delete(list, i, i+1); len(list) > 0 {
		t.stay[w.stay] = list
		return false
	}
	delete(t.stay, w.stay)
	return true
}

func (t *watchTable) needs(key stay) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.stay[key]) > 0
}

// fireLasting gives the event to the lasting watches that cover it. All events up to a time have come before. The caller
// holds mu.
func (t *watchTable) fireLasting(e sdk.Event, upTo time.Time) {
	if len(t.stay) == 0 {
		return
	}
	if e.Kind == EventLost {
		t.loseBelow(e, upTo)
	}
	for _, w := range t.stay[stay{e.Path, sdk.WatchPersistent}] {
		w.tell(e, upTo)
	}
	if e.Kind == sdk.EventChildrenChanged {
		return
	}
	for path := e.Path; path != ""; path, _ = sdk.SplitPath(path) {
		for _, w := range t.stay[stay{path, sdk.WatchRecursive}] {
			w.tell(e, upTo)
		}
	}
}

// loseBelow passes an EventLost to the watches below its path, each with its own path. The caller holds mu.
func (t *watchTable) loseBelow(e sdk.Event, upTo time.Time) {
	for key, list := range t.stay {
		if key.path == e.Path || !sdk.Below(key.path, e.Path) {
			continue
		}
		for _, w := range list {
			w.tell(sdk.Event{Kind: EventLost, Path: key.path, Zxid: e.Zxid}, upTo)
		}
	}
}

// expectReplay prepares the lasting watches for the events that a new connection sends again.
func (t *watchTable) expectReplay() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, list := range t.stay {
		for _, w := range list {
			w.latest.expectReplay()
		}
	}
}

// reconnected tells every lasting watch that another connection has set it at a zxid.
func (t *watchTable) reconnected(zxid int64, upTo time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, list := range t.stay {
		for _, w := range list {
			if w.latest.zxid > zxid { // the server is behind, so its next events are no repetitions
				w.latest = told{}
			}
			w.tell(sdk.Event{Kind: EventReconnected, Path: key.path, Zxid: -1}, upTo)
		}
	}
}
