package closeroot

import (
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// node holds a node of the walk, and what has happened to it.
type node struct {
	path           string
	parentInherits bool // its parent is the root, or has inherited its ACL
	amongKeys      bool // the ACL of an ancestor names the clients of etcd's port

	newACL   []sdk.ACL // nil if the node keeps its ACL
	public   sdk.Perm  // what everyone may do, if the node has its own ACL
	refusal  error     // of the new ACL, by a validator
	children []*node
}

// walker closes the nodes that have inherited the ACL of the root.
type walker struct {
	client      Client
	inheritable inheritable
	skipped     []string // the roots of subtrees that the walk does not enter
	dryRun      bool
}

// walk visits the nodes below the root, parents first, and calls visited for each.
func (w walker) walk(ctx context.Context, visited func(*node)) error {
	root := &node{path: "/"}
	if err := retry.IfLost(ctx, func() error { return w.list(ctx, root, true, false) }); err != nil {
		return err
	}
	for level := root.children; len(level) > 0; {
		_, err := subtree.Parallel(ctx, level, func(ctx context.Context, n *node) (none struct{}, _ error) {
			err := retry.IfLost(ctx, func() error { return w.visit(ctx, n) })
			if errors.Is(err, sdk.CodeNoNode) { // another client has deleted it
				return none, nil
			}
			return none, err
		})
		if err != nil {
			return err
		}
		var next []*node
		for _, n := range level {
			visited(n)
			next = append(next, n.children...)
			n.children = nil
		}
		level = next
	}
	return nil
}

// visit closes a node if it has inherited the ACL, and then lists its children.
func (w walker) visit(ctx context.Context, n *node) error {
	acl, stat, err := w.client.GetACL(ctx, n.path)
	if err != nil {
		return err
	}
	inherits := n.parentInherits && w.inheritable.has(acl) && stat.Aversion <= n.changesByServer(acl)
	if inherits {
		err = w.close(ctx, n, acl, &stat)
	} else {
		n.public = publicPerms(acl)
	}
	if errors.Is(err, sdk.CodeBadVersion) { // another client has just set the ACL
		return w.visit(ctx, n)
	}
	if err != nil || stat.NumChildren == 0 {
		return err
	}
	passesOn := inherits || n.parentInherits && w.inheritable.hasClosed(acl)
	return w.list(ctx, n, passesOn, n.amongKeys || tree.NamesKeyClients(acl))
}

// changesByServer returns how often a server has set the ACL of a node. The etcd port does so once, to add its entry to
// its root.
func (n *node) changesByServer(acl []sdk.ACL) int32 {
	if !n.amongKeys && tree.NamesKeyClients(acl) {
		return 1
	}
	return 0
}

// close sets the closed ACL, and updates stat. It notes the refusal of a validator in n.
func (w walker) close(ctx context.Context, n *node, acl []sdk.ACL, stat *sdk.Stat) error {
	acl = closed(acl)
	if n.amongKeys && !tree.NamesKeyClients(acl) { // etcd's clients have read the key as world:anyone
		acl = append(acl, sdk.ACL{Perms: sdk.PermRead, Identity: tree.KeyClients})
	}
	if w.dryRun {
		n.newACL = acl
		return nil
	}
	changed, err := w.client.SetACL(ctx, n.path, acl, stat.Aversion)
	if _, isRefused := errors.AsType[*sdk.Refusal](err); isRefused {
		n.refusal = err
		return nil
	}
	if err == nil {
		n.newACL, *stat = acl, changed
	}
	return err
}

func (w walker) list(ctx context.Context, parent *node, passesOn, amongKeys bool) error {
	names, _, err := w.client.Children(ctx, parent.path)
	slices.Sort(names)
	for _, name := range names {
		if path := sdk.JoinPath(parent.path, name); !slices.Contains(w.skipped, path) {
			parent.children = append(parent.children, &node{path: path, parentInherits: passesOn, amongKeys: amongKeys})
		}
	}
	return err
}
