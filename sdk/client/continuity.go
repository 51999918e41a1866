package client

import (
	"context"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

// continuity decides whether the lasting watches have lost events between two connections. They have, unless both servers
// speak the additions of package watchext, and know the client by the same identities.
type continuity struct {
	mu       sync.Mutex // guards what follows
	parent   string     // of the session's markers; "" until a server has accepted one
	upTo     int64      // all events up to this zxid have arrived
	login    string     // from the last watchext.EventLogin; "" after a server that sends none
	answered bool       // the present connection has got that event
}

// extendWatches asks the server for the additions of package watchext, before the first lasting watch of the session.
func (c *Client) extendWatches(ctx context.Context, path string) {
	if c.memory.continuity.asked() || sdk.ValidatePath(path) != nil {
		return
	}
	op := &sdk.Op{Kind: sdk.OpSetWatches, Path: path, Watches: &sdk.Watches{Data: []string{watchext.Marker(path, 0)}}}
	_, _ = c.do(ctx, op, &c.memory.continuity) // after a failure, each reconnect counts as a loss
}

// set implements watcher for the request of extendWatches.
func (n *continuity) set(_ *watchTable, call *call, code sdk.Code) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if code == sdk.OK {
		n.parent = call.path
	}
}

func (n *continuity) asked() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.parent != ""
}

// extended reports whether the latest server speaks the additions.
func (n *continuity) extended() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.login != ""
}

// advance notes that all events up to a zxid have arrived.
func (n *continuity) advance(zxid int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.upTo = max(n.upTo, zxid)
}

// beginRestore adds the markers to the requests by which a new connection sets the watches again.
func (n *continuity) beginRestore(batches []*sdk.Watches) []*sdk.Watches {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.answered = false
	if n.parent == "" {
		return batches
	}
	if len(batches) == 0 { // for the watches that the program adds later
		batches = []*sdk.Watches{{}}
	}
	for _, w := range batches {
		w.Data = slices.Insert(w.Data, 0, watchext.Marker(n.parent, n.upTo))
	}
	return batches
}

// endRestore notes the zxid of the last reply to those requests. It reports whether events may be lost that the server has
// not named.
func (n *continuity) endRestore(zxid int64) (lost bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.upTo = zxid // also a lower one: a server that only reads may be behind
	if !n.answered {
		n.login = ""
	}
	return !n.answered
}

// translate returns what an event of the server means to the watches, or false for nothing.
func (n *continuity) translate(e sdk.Event) (sdk.Event, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if e.Kind == watchext.EventLogin {
		other := e.Path != n.login
		n.login, n.answered = e.Path, true
		return allLost(), other
	}
	if !n.answered { // the connection may break before endRestore
		n.login = ""
	}
	_, _, marker := watchext.ParseMarker(e.Path) // another server says that it is deleted
	return e, !marker || e.Zxid > 0
}

// allLost returns the event that tells every lasting watch of a loss.
func allLost() sdk.Event { return sdk.Event{Kind: EventLost, Path: "/", Zxid: -1} }
