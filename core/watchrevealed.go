package core

import (
	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/watch"
	"github.com/grove-coordination/grove/sdk"
)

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
