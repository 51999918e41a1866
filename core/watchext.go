package core

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/core/internal/resume"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire/watchext"
)

// extendedWatches serves the connections that have asked for the additions of package watchext.
type extendedWatches struct{ *connections }

// takeMarker removes the marker from the watches of a request, and returns its zxid. It reports false if there is none.
func takeMarker(w *sdk.Watches) (zxid int64, ok bool) {
	if len(w.Data) > 0 {
		_, zxid, ok = watchext.ParseMarker(w.Data[0])
	}
	if ok {
		w.Data = w.Data[1:]
	}
	return zxid, ok
}

// enable notes that a connection has sent a marker, and returns the answer. The caller holds the state as a reader.
func (c extendedWatches) enable(s *session.Served, who []sdk.Identity) *sdk.Event {
	var login []byte
	for _, identity := range who {
		login = fmt.Appendf(login, "%q%q", identity.Scheme, identity.ID)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	id := watch.ID(s.Watch())
	conn := c.byID[id]
	conn.extended = true
	c.byID[id] = conn
	return &sdk.Event{Kind: watchext.EventLogin, Path: fmt.Sprintf("/%x", sha256.Sum256(login)), Zxid: -1}
}

// aclChanged tells the watchers of a node that they may get other events of it than before. The caller holds the state.
func (c extendedWatches) aclChanged(path string) {
	c.watch.EachLasting(path, func(id watch.ID) {
		conn := c.byID[id]
		if !conn.extended {
			return
		}
		lost, visible := resume.LostPath(c.state, conn.Identities(), path)
		if visible {
			conn.Tell(&sdk.Event{Kind: watchext.EventLost, Path: strings.Clone(lost), Zxid: c.state.Zxid})
		}
	})
}

// rightsChanged notes a change of the roles or spaces. The clients that it has silenced learn of it when they return. But
// the spared session gets further replies first, so it is told now. The caller holds the state.
func (c extendedWatches) rightsChanged(silenced []*session.Served, spared int64) {
	c.resume.RightsChanged(c.state.Zxid)
	for _, s := range silenced {
		if s.Info().ID == spared && c.byID[watch.ID(s.Watch())].extended {
			s.Tell(&sdk.Event{Kind: watchext.EventLost, Path: "/", Zxid: -1})
		}
	}
}

// readMarker answers the multiRead of a marker. It reports false if the request is to be answered as any other. The caller
// holds the state as a reader.
func (c extendedWatches) readMarker(s *session.Served, who []sdk.Identity, op *sdk.Op) (sdk.Result, bool) {
	if len(op.Ops) != 1 && len(op.Ops) != 3 {
		return sdk.Result{}, false
	}
	root, after, ok := watchext.ParseMarker(op.Ops[0].Path)
	if !ok || !c.follows(watch.ID(s.Watch()), root) {
		return sdk.Result{}, false
	}
	if len(op.Ops) == 1 {
		return resume.ReadChanged(c.state, who, root, after)
	}
	parent := op.Ops[1].Path
	if sdk.ValidatePath(parent) != nil || !sdk.Below(parent, root) || sdk.ValidatePath(op.Ops[2].Path) != nil {
		return sdk.Result{}, false
	}
	_, cursor := sdk.SplitPath(op.Ops[2].Path)
	return resume.ListReadable(c.state, who, parent, cursor), true
}

// follows reports whether a connection has a recursive watch. For a plugin, that proves its grant for the whole subtree.
func (c extendedWatches) follows(id watch.ID, root string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byID[id].extended && c.watch.Holds(id, watch.Recursive, root)
}
