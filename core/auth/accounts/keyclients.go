package accounts

import (
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// etcd's port gives its clients the identity tree.KeyClients, which stored ACLs, leases and rules name. With
// feature.KeysByRoles that identity adds no right in a space, because its entries count there for the clients of all ports.
// Outside spaces no role could keep strangers out, so there the identity matches that port's certificates.
// Those that the configuration names have the same keys at every port; see Listed.

var _ tree.KeyRoles = (*Table)(nil)

// SetLevel tells a table the feature level of its cluster. A snapshot of the table does not record that.
func SetLevel(t *Table, level feature.Level) {
	t.keysByRoles, t.anonymousKeys = level.Has(feature.KeysByRoles), level.Has(feature.AnonymousKeys)
	t.spacePrefixes = level.Has(feature.SpacePrefixes)
}

// RestrictsAnonymous tells the tree whether the cluster has feature.AnonymousKeys.
func (t *Table) RestrictsAnonymous() bool { return t.anonymousKeys }

// ChoosesKeyClients implements tree.KeyRoles. The history of a node follows the node, as its roles do.
func (t *Table) ChoosesKeyClients(path string) bool {
	if sdk.Below(path, history.EntriesRoot) {
		path = subjectOf(history.EntriesRoot, path)
	}
	return t.keysByRoles && t.SpaceOf(path) != nil
}

// exceptAtEtcd returns the end of the reason for a denial that may not hold at etcd's port, or "".
func (q *query) exceptAtEtcd(who []sdk.Identity, perm sdk.Perm) string {
	most, _ := q.Table.Rights(who, q.Path)
	if most&perm&keyPerms == 0 || q.ChoosesKeyClients(q.Path) || !isAmongKeys(q.nodes, q.Path) {
		return ""
	}
	_, acl := decidingACL(q.nodes, perm, q.Path)
	if !tree.Permits(acl, []sdk.Identity{tree.KeyClients}, perm) {
		return ""
	}
	return "; but a client that gets into etcd's port by a certificate may have the keys outside spaces"
}

// isAmongKeys reports whether a path lies in a subtree whose revisions are counted.
func isAmongKeys(nodes *tree.Tree, path string) bool {
	for root := range tree.CountedRoots(nodes) {
		if sdk.Below(path, root) {
			return true
		}
	}
	return false
}
