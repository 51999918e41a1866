package core

import (
	"github.com/grove-coordination/grove/core/internal/gate"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

const (
	maxWatchWeight = 64 << 20 // bytes of the paths that one session may watch; a session that asks for more is closed
	watchBytes     = 160      // memory of a watch besides its path
)

func watchKind(kind sdk.OpKind) watch.Kind {
	if kind.Info().Lists {
		return watch.Child
	}
	return watch.Data
}

func (c *connections) addWatch(s *session.Served, kind watch.Kind, path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := watch.ID(s.Watch())
	gated := c.byID[id].gate
	count, weight := c.watch.Watching(id)+1, c.watch.Weight(id)+len(path)
	if count <= c.maxWatches && weight <= maxWatchWeight && int64(weight+count*watchBytes) <= gated.MaxMemory() {
		c.watch.Add(id, kind, path)
		c.charge(id, gated)
	} else if !c.watch.Holds(id, kind, path) {
		s.WatchesTooMuch()
	}
}

// charge tells the gate how much memory the watches of a connection take now. The caller holds mu or the state.
func (c *connections) charge(id watch.ID, gated *gate.Session) {
	gated.Watches(c.watch.Weight(id) + c.watch.Watching(id)*watchBytes)
}

// dropAtOnce is how many watches of a closed connection are dropped while writes wait.
const dropAtOnce = 512

// dropWatches forgets a connection and its watches. The caller holds the state as a reader, and mu. If there are many
// watches, dropWatches releases both in between.
func (c *connections) dropWatches(id watch.ID) {
	for c.watch.DropSome(id, dropAtOnce) {
		c.mu.Unlock()
		c.stateLock.RUnlock()
		c.stateLock.RLock()
		c.mu.Lock()
	}
	if left, ok := c.byID[id]; ok {
		left.gate.Watches(0)
	}
	delete(c.byID, id)
}

func (c *connections) addLasting(s *session.Served, op *sdk.Op) sdk.Code {
	switch op.Type {
	case sdk.WatchPersistent:
		c.addWatch(s, watch.Persistent, op.Path)
	case sdk.WatchRecursive:
		c.addWatch(s, watch.Recursive, op.Path)
	default:
		return sdk.CodeMarshallingError
	}
	return sdk.OK
}

// resumeList tells the client of each one-shot watch that would have fired since a zxid, and sets the others again. As any
// event, those of a node that exists need the permission to read it. The caller holds the state.
func (c *connections) resumeList(
	s *session.Served, who []sdk.Identity, list watch.List, paths []string, since int64, tell func(*sdk.Event),
) {
	for _, path := range paths {
		_, acl, stat, ok := c.state.Tree.Get(path)
		most, _ := c.state.Accounts.Rights(who, path)
		// Without a role the watch is always set, or checkWatches would tell whether the node exists or has changed.
		if kind, missed := watch.MissedEvent(list, stat, ok, since); missed && most&sdk.PermRead != 0 {
			if c.state.Accounts.Permits(acl, who, path, sdk.PermRead) {
				tell(&sdk.Event{Kind: kind, Path: path, Zxid: -1})
			}
			continue
		}
		c.addWatch(s, list.Kind(), path)
	}
}

// changeWatches carries out addWatch, checkWatches and removeWatches. The caller holds the state as a reader.
func (c *connections) changeWatches(s *session.Served, op *sdk.Op) sdk.Code {
	if op.Kind == sdk.OpAddWatch {
		return c.addLasting(s, op)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	act := c.watch.Has
	if op.Kind == sdk.OpRemoveWatches {
		act = c.watch.Remove
	}
	id := watch.ID(s.Watch())
	if !act(id, op.Path, op.Type) {
		return sdk.CodeNoWatcher
	}
	c.charge(id, c.byID[id].gate)
	return sdk.OK
}

// fire sends the events of one effect to the sessions that watch and may see it, and counts them. The caller holds the
// state.
func (c *connections) fire(e *tree.Effect) (sent int64) {
	if e.Kind == sdk.ACLChanged {
		extendedWatches{c}.aclChanged(e.Path)
	}
	c.watch.Fire(watch.Firing{
		Kind: e.Kind, Path: e.Path, Zxid: c.state.Zxid,
		Hidden: func(id watch.ID, path string) bool {
			return c.state.Accounts.Changes > 0 && rolesHide(c.state.Accounts, c.byID[id].Identities(), path)
		},
		See: func(id watch.ID, parent bool) bool {
			acl, path := e.ACL, e.Path
			if parent {
				acl = e.ParentACL
				path, _ = sdk.SplitPath(path)
			}
			watcher := c.byID[id]
			c.charge(id, watcher.gate) // a one-shot watch is gone
			return c.state.Accounts.Permits(acl, watcher.Identities(), path, sdk.PermRead)
		},
	}, func(id watch.ID, event *sdk.Event) {
		sent++
		c.byID[id].Tell(event)
	})
	return sent
}
