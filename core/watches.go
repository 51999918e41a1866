package core

import (
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

// Limits of the paths that clients watch on one node, in bytes, beside Config.MaxWatches. A session that asks for more is
// closed.
const (
	maxWatchWeight = 64 << 20  // of one session
	maxTotalWeight = 512 << 20 // of all sessions together
)

func watchKind(kind sdk.OpKind) watch.Kind {
	if kind == sdk.OpGetChildren || kind == sdk.OpGetChildren2 {
		return watch.Child
	}
	return watch.Data
}

func (n *Node) addWatch(s *session.Served, kind watch.Kind, path string) {
	n.watchMu.Lock()
	defer n.watchMu.Unlock()
	id := watch.ID(s.Watch())
	if n.state.watch.Watching(id) >= n.cfg.MaxWatches || n.state.watch.Weight(id)+len(path) > maxWatchWeight ||
		n.state.watch.TotalWeight()+len(path) > maxTotalWeight {
		if !n.state.watch.Holds(id, kind, path) {
			s.WatchesTooMuch()
		}
		return
	}
	n.state.watch.Add(id, kind, path)
}

// dropAtOnce is how many watches of a closed connection are dropped while writes wait.
const dropAtOnce = 512

// dropWatches forgets a connection and its watches. The caller holds the state as a reader, and watchMu. If there are many
// watches, dropWatches releases both in between.
func (n *Node) dropWatches(id watch.ID) {
	for n.watch.DropSome(id, dropAtOnce) {
		n.watchMu.Unlock()
		n.mu.RUnlock()
		n.mu.RLock()
		n.watchMu.Lock()
	}
	delete(n.byID, id)
}

func (n *Node) addLasting(s *session.Served, op *sdk.Op) sdk.Code {
	switch op.Type {
	case sdk.WatchPersistent:
		n.addWatch(s, watch.Persistent, op.Path)
	case sdk.WatchRecursive:
		n.addWatch(s, watch.Recursive, op.Path)
	default:
		return sdk.CodeMarshallingError
	}
	return sdk.OK
}

// resumeList tells the client of each one-shot watch that would have fired since a zxid, and sets the others again. As any
// event, those of a node that exists need the permission to read it. The caller holds the state.
func (n *Node) resumeList(
	s *session.Served, who []sdk.Identity, list watch.List, paths []string, since int64, tell func(*sdk.Event),
) {
	for _, path := range paths {
		_, acl, stat, ok := n.tree.Get(path)
		if kind, missed := watch.MissedEvent(list, stat, ok, since); missed {
			if !ok || tree.Permits(acl, who, sdk.PermRead) {
				tell(&sdk.Event{Kind: kind, Path: path, Zxid: -1})
			}
			continue
		}
		n.addWatch(s, list.Kind(), path)
	}
}
