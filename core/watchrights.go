package core

import (
	"slices"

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
	for _, watcher := range w.before {
		if change.OtherRights && watcher.losesWatch(c, change.NewSpace) {
			list = append(list, c.byID[watcher.id].Served)
		}
	}
	clear(w.before)
	w.before = w.before[:0]
	return list
}

// losesWatch reports whether a watch covers a subtree whose grant is gone, or lies in a new space without a grant.
func (w watcherGrants) losesWatch(c *connections, newSpace string) bool {
	who := c.byID[w.id].Identities()
	lost := w.grants.LostReads(accounts.GrantsOf(c.state.Accounts, who))
	hidden := func(path string) bool {
		most, _ := c.state.Accounts.Rights(who, path)
		return most&sdk.PermRead == 0
	}
	lost = slices.DeleteFunc(lost, func(root string) bool { return !hidden(root) })
	if len(lost) == 0 && newSpace == "" {
		return false
	}
	return c.watch.Any(w.id, func(kind watch.Kind, path string) bool {
		inside := newSpace != "" && sdk.Below(path, newSpace)
		for _, root := range lost {
			if kind == watch.Recursive && sdk.Below(root, path) {
				return true
			}
			inside = inside || sdk.Below(path, root)
		}
		return inside && hidden(path)
	})
}
