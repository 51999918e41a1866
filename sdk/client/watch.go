package client

import (
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// Watch is a watch that was left with a read. It fires once.
type Watch struct {
	events chan sdk.Event // room for the only one

	// These are set before the read returns.
	path     string
	children bool
	stat     sdk.Stat // zero if there was no node
}

func newWatch() *Watch { return &Watch{events: make(chan sdk.Event, 1)} }

// watcher is what is left with a request, and is set when the reply says that the server watches.
type watcher interface {
	set(table *watchTable, call *call, code sdk.Code)
}

// set implements watcher: the server has set the watch of an exists on a node or on its absence, and that of another read
// when it succeeded.
func (w *Watch) set(table *watchTable, call *call, code sdk.Code) {
	w.path, w.children, w.stat = call.path, call.kind == sdk.OpGetChildren2, call.reply.Result.Stat
	switch {
	case code == sdk.CodeNoNode && call.kind == sdk.OpExists:
		table.add(existWatch, call.path, w)
	case code != sdk.OK:
	case call.kind == sdk.OpGetChildren2:
		table.add(childWatch, call.path, w)
	default:
		table.add(dataWatch, call.path, w)
	}
}

// Event gives the event and is then closed; it is closed without an event when the session is over. A watch nobody
// waits for any more costs a little memory until then, nothing else.
func (w *Watch) Event() <-chan sdk.Event { return w.events }

// watchKind is what a watch waits for, as setWatches tells them apart.
type watchKind int

const (
	dataWatch  watchKind = iota // of a node that was there
	existWatch                  // of a node that was not
	childWatch
	watchKinds
)

// watchTable holds the watches that are set, from one connection to the next.
type watchTable struct {
	mu     sync.Mutex // guards what follows
	set    [watchKinds]map[string][]*Watch
	stay   map[stay][]*LastingWatch
	split  bool // the lasting watches are set again in several requests, whose events can be out of order
	closed bool
}

func (t *watchTable) add(kind watchKind, path string, w *Watch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		close(w.events)
		return
	}
	if t.set[kind] == nil {
		t.set[kind] = map[string][]*Watch{}
	}
	t.set[kind][path] = append(t.set[kind][path], w)
}

// fire gives the event to every watch it ends, and to the lasting ones. All events up to a time have come before it.
func (t *watchTable) fire(e sdk.Event, upTo time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, kind := range ended(e.Kind) {
		for _, w := range t.set[kind][e.Path] {
			w.events <- e
			close(w.events)
		}
		delete(t.set[kind], e.Path)
	}
	t.fireLasting(e, upTo)
}

// ended are the kinds of watch that an event ends.
func ended(kind sdk.EventKind) []watchKind {
	switch kind {
	case sdk.EventCreated, sdk.EventDataChanged:
		return []watchKind{dataWatch, existWatch}
	case sdk.EventDeleted:
		return []watchKind{dataWatch, existWatch, childWatch}
	case sdk.EventChildrenChanged:
		return []watchKind{childWatch}
	}
	return nil
}

// close ends every watch without an event, now and later.
func (t *watchTable) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, paths := range t.set {
		for _, list := range paths {
			for _, w := range list {
				close(w.events)
			}
		}
	}
	for _, list := range t.stay {
		for _, w := range list {
			w.events.end(errWatchOver)
		}
	}
	t.set, t.stay, t.closed = [watchKinds]map[string][]*Watch{}, nil, true
}

// batchText is how much path text goes into one setWatches, so that many watches stay within the server's limit.
const batchText = 128 << 10

// batches is what a new connection has to ask for.
func (t *watchTable) batches(since int64) []*sdk.Watches {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []*sdk.Watches
	text := batchText
	room := func(path string) *sdk.Watches {
		if text += len(path); text > batchText {
			all = append(all, &sdk.Watches{RelativeZxid: since})
			text = len(path)
		}
		return all[len(all)-1]
	}
	for key := range t.stay { // first, so that the event of a one-shot watch does not overtake those that they have missed
		last := room(key.path)
		if key.kind == sdk.WatchRecursive {
			last.Recursive = append(last.Recursive, key.path)
		} else {
			last.Persistent = append(last.Persistent, key.path)
		}
	}
	t.split = len(all) > 1
	for kind, paths := range t.set {
		for path := range paths {
			last := room(path)
			list := [watchKinds]*[]string{&last.Data, &last.Exist, &last.Child}[kind]
			*list = append(*list, path)
		}
	}
	return all
}
