package tree

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Roles decides beside the ACLs. Its answers must be the same on every server.
type Roles interface {
	// Rights returns the most that a client may do to the node at a path, and what of that needs no ACL.
	Rights(who []sdk.Identity, path string) (most, least sdk.Perm)
	// LeadsTo reports whether a client has a right below a path, and so may know that the path exists.
	LeadsTo(who []sdk.Identity, path string) bool
	// Quota returns the subtree of the space that has a path, and its limits; 0 is no limit.
	Quota(path string) (root string, nodes, bytes int64)
	// Allowance returns the subtrees that share limits with a path in /grove, and those limits; 0 nodes is no limit.
	Allowance(t *Tree, path string) (subtrees []string, nodes, bytes int64)
	// Closed returns the roots of the subtrees below a path in which roles deny a client a permission.
	Closed(who []sdk.Identity, path string, perm sdk.Perm) []string
	// Filters reports whether a list of a node's children must leave out those on which a client has no right.
	Filters(who []sdk.Identity, path string) bool
}

// noRoles leaves every decision to the ACLs.
type noRoles struct{}

func (noRoles) Rights([]sdk.Identity, string) (most, least sdk.Perm) { return sdk.PermAll, 0 }
func (noRoles) LeadsTo([]sdk.Identity, string) bool                  { return false }
func (noRoles) Quota(string) (root string, nodes, bytes int64)       { return "", 0, 0 }
func (noRoles) Allowance(*Tree, string) ([]string, int64, int64)     { return nil, 0, 0 }
func (noRoles) Closed([]sdk.Identity, string, sdk.Perm) []string     { return nil }
func (noRoles) Filters([]sdk.Identity, string) bool                  { return false }

// SetRoles makes a tree ask the roles from now on. A snapshot of the tree does not record that.
func SetRoles(t *Tree, roles Roles) { t.roles = roles }

// Allows reports whether roles and an ACL give a client one of the permissions at a path. For a create or a delete, the
// path is that of the node, and the ACL that of its parent.
func Allows(roles Roles, acl []sdk.ACL, who []sdk.Identity, path string, perm sdk.Perm) bool {
	most, least := roles.Rights(who, path)
	return allows(roles, most, least, acl, who, path, perm)
}

func allows(roles Roles, most, least sdk.Perm, acl []sdk.ACL, who []sdk.Identity, path string, perm sdk.Perm) bool {
	perm &= most
	return perm&least != 0 || perm != 0 && PermitsAt(roles, acl, who, path, perm)
}

// TargetOf returns the path at which an operation needs its permission. For a sequential node, whose number is not known
// yet, that is the path of a sibling.
func TargetOf(op *sdk.Op) string {
	if op.Kind.Info().Request.Mode && op.Mode.Sequential() {
		return op.Path + "0"
	}
	return op.Path
}

// hidden reports whether the writer has no right at all at the path of an operation. Such a write fails before the tree is
// searched, so its code does not tell which nodes exist.
func (w *write) hidden(op *sdk.Op) bool {
	if !op.Kind.Info().Request.Path {
		return false
	}
	most, _ := w.tree.roles.Rights(w.who.Identities, op.Path)
	if most == 0 && TargetOf(op) != op.Path {
		most, _ = w.tree.roles.Rights(w.who.Identities, TargetOf(op))
	}
	return most == 0 || reachesClosed(w.tree.roles, w.who.Identities, op)
}

// reachesClosed reports whether an operation on a whole subtree includes a space in which the client may not do that.
func reachesClosed(roles Roles, who []sdk.Identity, op *sdk.Op) bool {
	switch op.Kind {
	case sdk.OpDeleteTree, sdk.OpRemoveRecursive, sdk.OpCheckBelow, sdk.OpCountRevisions, sdk.OpSetRevision, sdk.OpRecordImport:
		return len(roles.Closed(who, op.Path, op.Kind.Info().Perm)) > 0
	}
	return false
}

// RolesRefuse reports whether roles forbid one operation of a write, whatever nodes and ACLs the tree has.
func RolesRefuse(roles Roles, who []sdk.Identity, op *sdk.Op) bool {
	info := op.Kind.Info()
	if !info.Request.Path || info.Perm == 0 {
		return false
	}
	needs := info.Perm
	if op.Kind == sdk.OpPut {
		needs |= sdk.PermCreate
	} else if !info.Modifies { // checkAbsent passes without a permission if the node is missing
		needs = sdk.PermAll
	}
	most, _ := roles.Rights(who, TargetOf(op))
	return most&needs == 0 || reachesClosed(roles, who, op)
}

// filters reports whether a list of a node's children depends on the reader.
func (r reader) filters(path string) bool {
	return r.tree.roles.Filters(r.who, path) || sdk.Below(path, sdk.FrontendsRoot) && !sdk.IsSuper(r.who)
}

// visible returns the names of a node's children that the reader may know.
func (r reader) visible(at number, path string) []string {
	names := r.tree.nodes.names(r.tree.nodes.at(at))
	if hidden := r.hidden(at, cmp.Or(path, rootPath)); hidden != nil {
		return slices.DeleteFunc(slices.Clone(names), hidden)
	}
	return names
}

// hidden returns the test for the children that the reader may not know, or nil if it may know all. Among the nodes of
// frontends, it knows the nodes that it may read: frontends create private nodes by themselves, which would stop a program
// that walks the tree. A reader that only passes a node also sees the children that lead to its spaces.
func (r reader) hidden(at number, path string) func(name string) bool {
	t := r.tree
	var spaces []string
	passes := r.onlyPasses(at, path)
	if passes {
		spaces = r.spacesBelow(path)
	} else if !r.filters(path) {
		return nil
	}
	byACL := passes || sdk.Below(path, sdk.FrontendsRoot)
	return func(name string) bool {
		child := sdk.JoinPath(path, name)
		if byACL {
			return !Allows(t.roles, t.nodes.entries(t.nodes.at(t.nodes.child(at, name))), r.who, child, sdk.PermRead) &&
				!slices.ContainsFunc(spaces, func(root string) bool { return sdk.Below(root, child) })
		}
		most, _ := t.roles.Rights(r.who, child)
		return most == 0 && !t.roles.LeadsTo(r.who, child)
	}
}

// descendants returns the number of nodes below a node, without those that are inside spaces which the reader may not read.
func (r reader) descendants(at number, path string) int64 {
	count := r.tree.nodes.extent(at).nodes - 1
	for _, root := range r.tree.roles.Closed(r.who, path, sdk.PermRead) {
		count -= max(r.tree.nodes.extent(r.tree.nodes.find(root)).nodes-1, 0)
	}
	return count
}

// maxCountedInSpace limits the counted subtrees of one space.
const maxCountedInSpace = 2

// spaceMayCount reports whether the writer may add a counted subtree at a path. All spaces together get half of those that a
// cluster can have.
func (w *write) spaceMayCount(path string) bool {
	space, _, _ := w.tree.roles.Quota(path)
	own, all := 0, 0
	for _, root := range w.tree.counters.roots {
		if other, _, _ := w.tree.roles.Quota(root.path); other != "" {
			if all++; other == space {
				own++
			}
		}
	}
	return space == "" || sdk.IsSuper(w.who.Identities) || own < maxCountedInSpace && all < sdk.MaxCountedSubtrees/2
}

// mayEndLease reports whether the writer's roles and token let it delete every node of a lease. If they let it delete some,
// the nodes that it may abandon do not hold those back. Guests never do.
func (w *write) mayEndLease(id int64) bool {
	t, deletes := w.tree, false
	for node := range t.holders.byLease[id] {
		path := t.nodes.path(node)
		most, _ := t.roles.Rights(w.who.Identities, path)
		parent := t.nodes.at(t.nodes.at(node).parent)
		if most&sdk.PermDelete != 0 && restricts(t.roles, w.who.Identities) && !w.may(parent, path, sdk.PermDelete) {
			return false // an anonymous client of etcd's port shares the lease with those who have this key
		}
		if most&sdk.PermDelete != 0 || t.spaces.MayEvict(w.who.Identities, id, path) {
			deletes = true
		} else if !t.spaces.MayAbandon(w.who.Identities, id, path) {
			return false
		}
	}
	return deletes || len(t.holders.byLease[id]) == 0
}

// spaceAffords reports whether the quota of a path's space has room for a growth.
func (w *write) spaceAffords(path string, g growth) bool {
	t := w.tree
	root, nodes, bytes := t.roles.Quota(path)
	subtrees := []string{root}
	if root == "" {
		subtrees, nodes, bytes = t.roles.Allowance(t, path)
	}
	if nodes == 0 && bytes == 0 {
		return true
	}
	there := g.amount
	for _, each := range subtrees {
		there.add(t.nodes.extent(t.nodes.find(each)))
	}
	amount, unit, limit, flag := there.total(), "bytes", bytes, "--max-bytes SIZE"
	if nodes != 0 && g.nodes > 0 && there.nodes > nodes {
		amount, unit, limit, flag = there.nodes, "nodes", nodes, "--max-nodes NUMBER"
	} else if bytes == 0 || g.total() <= 0 || there.total() <= bytes {
		return true
	}
	excess := fmt.Sprintf("would have %d %s, and the limit is %d; ", amount, unit, limit)
	if root == "" {
		return w.refuse(path, "quota exceeded: the space's rules, modules or history policies "+excess+"this limit is fixed, so delete some")
	}
	name := t.spaceName(root)
	return w.refuse(path, fmt.Sprintf("quota exceeded: the space %s %s"+askToRaise, name, excess, "space set "+name+" "+flag))
}

// spaceName returns the name of the space with a root, or that root if the roles know no names.
func (t *Tree) spaceName(root string) string {
	if named, ok := t.roles.(interface{ SpaceName(root string) string }); ok {
		return named.SpaceName(root)
	}
	return root
}

// Use returns the nodes at and below a path, and their bytes as the quota of a space counts them.
func Use(t *Tree, path string) (nodes, bytes int64) {
	there := t.nodes.extent(t.nodes.find(path))
	return there.nodes, there.total()
}

// NearestNode returns a valid path if it has a node, and otherwise that of its nearest ancestor that has one.
func NearestNode(t *Tree, path string) string {
	nearest, _ := NearestACL(t, path)
	return nearest
}

// NearestACL is NearestNode, and also returns the ACL of that node, which must not be changed.
func NearestACL(t *Tree, path string) (nearest string, acl []sdk.ACL) {
	at, end := t.nodes.root, 0
	for end+1 < len(path) {
		length := strings.IndexByte(path[end+1:], '/')
		if length < 0 {
			length = len(path) - end - 1
		}
		child := t.nodes.child(at, path[end+1:end+1+length])
		if child == 0 {
			break
		}
		at, end = child, end+1+length
	}
	return path[:max(end, 1)], t.nodes.entries(t.nodes.at(at))
}
