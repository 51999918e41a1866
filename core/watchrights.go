package core

import (
	"fmt"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

// watchRights finds the connections whose watches a change of the roles or spaces would silence. ZooKeeper's protocol has
// no error for a watch, so these connections must end. They end at the change, because an end at the first hidden event
// would reveal that event. The write lock of the state guards it.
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

// silenced returns the connections that watch nodes which the change has hidden from them, and forgets the grants.
func (w *watchRights) silenced(c *connections, change *accounts.Outcome) (list []*session.Served) {
	defer func() {
		clear(w.before)
		w.before = w.before[:0]
	}()
	if !change.OtherRights {
		return nil
	}
	byLogin := make(map[string]*hiddenTrees)
	for _, watcher := range w.before {
		conn := c.byID[watcher.id]
		who := conn.Identities()
		login := fmt.Sprintf("%#v", who)
		if byLogin[login] == nil {
			byLogin[login] = newHiddenTrees(c.state.Accounts, who, watcher.grants, change.NewSpace)
		}
		if hidden := byLogin[login]; len(hidden.roots) > 0 && c.watch.Any(watcher.id, hidden.silence) {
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
	above map[string]bool // the ancestors of the roots, except those of a new space, which would end all watches of "/"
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
		h.roots[newSpace] = true
	}
	return h
}

func (h *hiddenTrees) addIfHidden(root string) {
	if !h.hides(root) {
		return
	}
	h.roots[root] = true
	for at := root; at != ""; at, _ = sdk.SplitPath(at) {
		h.above[at] = true
	}
}

func (h *hiddenTrees) hides(path string) bool {
	most, _ := h.table.Rights(h.who, path)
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
