package tree

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// A new node inherits its parent's ACL, so a root that everybody could read would make every new node public. A closed root
// has the entry world:anyone without permissions instead. That entry lets a client find the way to its own nodes: it can
// list the root, and the nodes above a space in which it has a role. Only reads use this rule, so it needs no feature level.

// passes reports whether the reader may look at a node on the way to its own nodes, although the ACL refuses the read.
func (r reader) passes(at number, path string, kind sdk.OpKind) bool {
	t := r.tree
	switch kind {
	case sdk.OpExists, sdk.OpGetACL, sdk.OpGetChildren, sdk.OpGetChildren2, sdk.OpListChildren:
	case sdk.OpGetData, sdk.OpGetNode:
		if len(t.nodes.data(t.nodes.at(at))) > 0 {
			return false
		}
	default:
		return false
	}
	return r.onlyPasses(at, path) && (path == rootPath || len(r.spacesBelow(path)) > 0)
}

// LeadsToSpace reports whether a client may list a closed node only because it has a role in a space below that node.
func LeadsToSpace(t *Tree, who []sdk.Identity, path string) bool {
	r, at := reader{t, who}, t.nodes.find(path)
	return at != 0 && r.onlyPasses(at, path) && len(r.spacesBelow(path)) > 0
}

// onlyPasses reports whether a node has the entry of a closed root, and no entry that lets the reader read.
func (r reader) onlyPasses(at number, path string) bool {
	acl := r.tree.nodes.entries(r.tree.nodes.at(at))
	return slices.Contains(acl, sdk.ACL{Identity: sdk.Anyone}) && !Allows(r.tree.roles, acl, r.who, path, sdk.PermRead)
}

// spacesBelow returns the roots of the spaces below a path in which the reader has a role.
func (r reader) spacesBelow(path string) []string {
	return slices.DeleteFunc(r.tree.roles.Closed(nil, path, sdk.PermRead), func(root string) bool {
		return root == path || sdk.Below(root, sdk.GroveRoot) || !r.tree.roles.LeadsTo(r.who, root)
	})
}
