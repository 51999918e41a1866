package core

import (
	"fmt"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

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
