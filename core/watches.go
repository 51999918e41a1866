package core

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/limits/gate"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/core/watch/resume"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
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

// watchRights finds the connections whose watches a change of the roles or spaces would silence. ZooKeeper's protocol has
// no error for a watch, so these connections must end. They end at the change, because an end at the first hidden event
// would reveal that event. See revealedTrees for the opposite change.
// The write lock of the state guards it.
type watchRights struct {
	before []watcherGrants // empty between two changes
}

type watcherGrants struct {
	id     watch.ID
	grants accounts.Grants
}

// record notes the grants of all connections with watches, before a change.
func (w *watchRights) record(c *connections) {
	for id, watcher := range c.byID {
		if c.watch.Watching(id) > 0 {
			w.before = append(w.before, watcherGrants{id, accounts.GrantsOf(c.state.Accounts, watcher.Identities())})
		}
	}
}

// silenced returns the connections that must end, because the change has hidden or revealed nodes that they watch. It fires
// the one-shot watches of revealed nodes, and forgets the grants.
func (w *watchRights) silenced(c *connections, change *accounts.Outcome) (list []*session.Served) {
	defer func() {
		clear(w.before)
		w.before = w.before[:0]
	}()
	if !change.OtherRights {
		return nil
	}
	hiddenFrom, revealedTo := make(map[string]*hiddenTrees), make(map[string]*revealedTrees)
	for _, watcher := range w.before {
		conn := c.byID[watcher.id]
		who := conn.Identities()
		login := fmt.Sprintf("%#v", who)
		if hiddenFrom[login] == nil {
			hiddenFrom[login] = newHiddenTrees(c.state.Accounts, who, watcher.grants, change.NewSpace)
			if change.RemovedSpace != nil {
				hiddenFrom[login].addPrivateKeys(c.state.Tree, change.RemovedSpace.Path)
			}
			revealedTo[login] = newRevealedTrees(c.state.Accounts, who, watcher.grants, change)
		}
		hidden, revealed := hiddenFrom[login], revealedTo[login]
		missed := len(revealed.roots) > 0 && revealed.wake(c, watcher.id)
		if missed || len(hidden.roots) > 0 && c.watch.Any(watcher.id, hidden.silence) {
			list = append(list, conn.Served)
		}
	}
	return list
}

// hiddenTrees are the subtrees in which a change may have hidden nodes from one login.
type hiddenTrees struct {
	table *accounts.Table
	who   []sdk.Identity
	roots map[string]bool // of lost grants, of the spaces below them, and of a new space
	above map[string]bool // the roots and their ancestors

	private string // the path of a removed space whose keys only roles had opened, or ""
}

func newHiddenTrees(table *accounts.Table, who []sdk.Identity, before accounts.Grants, newSpace string) *hiddenTrees {
	h := &hiddenTrees{table: table, who: who, roots: make(map[string]bool), above: make(map[string]bool)}
	lost := make(map[string]bool)
	for _, root := range before.LostReads(accounts.GrantsOf(table, who)) {
		lost[root] = true
		h.addIfHidden(root)
	}
	if len(lost) > len(h.roots) { // a grant above a space hides only the space
		for _, space := range table.Spaces() {
			if belowAny(space.Path, lost) {
				h.addIfHidden(space.Path)
			}
		}
	}
	if newSpace != "" {
		h.addIfHidden(newSpace)
	}
	return h
}

func (h *hiddenTrees) addIfHidden(root string) {
	if !h.hides(root) {
		return
	}
	h.roots[root] = true
	addAncestors(h.above, root)
}

// addAncestors adds a path and its ancestors to a set.
func addAncestors(set map[string]bool, path string) {
	for ; path != ""; path, _ = sdk.SplitPath(path) {
		set[path] = true
	}
}

// addPrivateKeys adds the root of a removed space, if its ACL has left to the roles who may read.
func (h *hiddenTrees) addPrivateKeys(nodes *tree.Tree, root string) {
	_, acl, _, _ := nodes.Get(tree.NearestNode(nodes, root))
	if tree.NamesKeyClients(acl) && !h.table.Permits(acl, h.who, root, sdk.PermRead) {
		h.private = root
		h.addIfHidden(root)
	}
}

func (h *hiddenTrees) hides(path string) bool {
	return h.private != "" && sdk.Below(path, h.private) || rolesHide(h.table, h.who, path)
}

// rolesHide reports whether a client may not read a node, whatever its ACL is.
func rolesHide(table *accounts.Table, who []sdk.Identity, path string) bool {
	most, _ := table.Rights(who, path)
	return most&sdk.PermRead == 0
}

// silence reports whether a watch loses events.
func (h *hiddenTrees) silence(kind watch.Kind, path string) bool {
	return kind == watch.Recursive && h.above[path] || belowAny(path, h.roots) && h.hides(path)
}

// belowAny reports whether a path or one of its ancestors is among the roots.
func belowAny(path string, roots map[string]bool) bool {
	for ; path != ""; path, _ = sdk.SplitPath(path) {
		if roots[path] {
			return true
		}
	}
	return false
}

// revealedTrees are the subtrees in which a change of the roles or spaces may have revealed nodes to one login. Its watches
// there may have missed events. The server cannot tell which, because the client may have been at another member.
type revealedTrees struct {
	table   *accounts.Table
	who     []sdk.Identity
	before  accounts.Grants
	removed string          // the path of a space that the change has removed, or ""
	roots   map[string]bool // of new grants, of the spaces below them, and of that space
	above   map[string]bool // the roots and their ancestors
}

func newRevealedTrees(table *accounts.Table, who []sdk.Identity, before accounts.Grants, change *accounts.Outcome) *revealedTrees {
	r := &revealedTrees{table: table, who: who, before: before, roots: make(map[string]bool), above: make(map[string]bool)}
	if change.RemovedSpace != nil {
		r.removed = change.RemovedSpace.Path
		r.addIfHiddenBefore(r.removed)
	}
	gained := make(map[string]bool)
	for _, root := range accounts.GrantsOf(table, who).LostReads(before) {
		gained[root] = true
		r.addIfHiddenBefore(root)
	}
	if len(gained) == 0 {
		return r
	}
	for _, space := range table.Spaces() {
		if belowAny(space.Path, gained) {
			r.addIfHiddenBefore(space.Path)
		}
	}
	return r
}

func (r *revealedTrees) addIfHiddenBefore(root string) {
	if r.wasHidden(root) {
		r.roots[root] = true
		addAncestors(r.above, root)
	}
}

func (r *revealedTrees) wasHidden(path string) bool {
	inSpace := r.table.SpaceOf(path) != nil || r.removed != "" && sdk.Below(path, r.removed)
	return inSpace && !sdk.IsSuper(r.who) && !r.before.Read(path)
}

// affect reports whether a watch may get events now that it did not get before.
func (r *revealedTrees) affect(kind watch.Kind, path string) bool {
	inside := belowAny(path, r.roots) && r.wasHidden(path)
	if kind == watch.Recursive { // a range of keys can reveal the nodes below a path alone
		return inside || r.above[path]
	}
	return inside && !rolesHide(r.table, r.who, path)
}

// wake fires the affected one-shot watches of a connection, so that its client reads their nodes again. It reports whether
// a persistent or recursive watch is affected, for which no event says that. The caller holds the state.
func (r *revealedTrees) wake(c *connections, id watch.ID) (lasting bool) {
	var data, children []string
	c.watch.Any(id, func(kind watch.Kind, path string) bool {
		switch {
		case !r.affect(kind, path):
		case kind == watch.Data:
			data = append(data, path)
		case kind == watch.Child:
			children = append(children, path)
		default:
			lasting = true
		}
		return false
	})
	r.fire(c, id, data, sdk.WatchData, sdk.EventDataChanged)
	r.fire(c, id, children, sdk.WatchChildren, sdk.EventChildrenChanged)
	c.charge(id, c.byID[id].gate)
	return lasting
}

// fire uses up some watches of one type, where the ACL lets the client read.
func (r *revealedTrees) fire(c *connections, id watch.ID, paths []string, watched sdk.WatchType, kind sdk.EventKind) {
	for _, path := range paths {
		event := &sdk.Event{Kind: kind, Path: path, Zxid: c.state.Zxid}
		_, acl, _, exists := c.state.Tree.Get(path)
		if !exists {
			event.Kind = sdk.EventDeleted
		}
		if r.table.Permits(acl, r.who, path, sdk.PermRead) {
			c.watch.Remove(id, path, watched)
			c.byID[id].Tell(event)
		}
	}
}
