package core

import (
	"iter"
	"time"

	"github.com/grove-coordination/grove/core/backup/leap"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// KeyExporter reads one counted subtree of a detached state, until that state changes.
type KeyExporter struct {
	state *Detached
	root  sdk.KeyRoot
	view  *tree.KeyView
}

// KeyExporter returns the reader of the keys below a root, or nil if the state has no such root.
func (d *Detached) KeyExporter(root sdk.KeyRoot) *KeyExporter {
	view := tree.Keys(d.machine.Tree, root)
	if view == nil {
		return nil
	}
	return &KeyExporter{state: d, root: root, view: view}
}

// Status returns the revision, the root's node, and the number of keys.
func (e *KeyExporter) Status() sdk.KeyStatus { return e.view.Status() }

// RestoredRevision returns the revision at which a restore at some time would continue. It is above those that the cluster
// has used since this state.
func (e *KeyExporter) RestoredRevision(at time.Time) int64 {
	return leap.Revision(e.view.Revision(), max(at.UnixMilli(), e.state.Time()))
}

// Keys yields all keys in ascending order.
func (e *KeyExporter) Keys() iter.Seq[sdk.Key] {
	return func(yield func(sdk.Key) bool) { e.view.Ascend(sdk.KeyPrefix(""), yield) }
}

// IsStaleLease reports whether a lease comes from a restore, so that its holder must not renew it.
func (e *KeyExporter) IsStaleLease(id int64) bool { return e.state.machine.IsStaleLease(id) }

// Users returns the requests that KeyImporter.AddUsers takes. They have the users and roles only if those are enabled.
func (e *KeyExporter) Users() []access.Request {
	return e.state.machine.Accounts.ExportKeys([]sdk.Identity{sdk.Super, access.KeysFrontend(e.root)}, e.root)
}
