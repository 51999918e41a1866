package accounts

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// warnOfNodes tells the user what a new space means for the nodes that it already has. rootOpen says that the server
// leaves the root to the roles.
func warnOfNodes(ctx context.Context, out *cli.Output, c *client.Client, s access.Space, rootOpen bool) {
	if s.Nodes > 1 {
		fmt.Fprintf(out.Stderr, "note: %s has %d nodes, and their clients need a role from now on\n", s.Path, s.Nodes)
	}
	open := sdk.OpenACL()
	if rootOpen { // the server says so of etcd's private keys too
		open = append(open, sdk.ACL{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "sasl", ID: "etcd-frontend"}})
	}
	closed, err := closedNodes(ctx, c, s.Path, open)
	if err != nil {
		fmt.Fprintf(out.Stderr, "warning: the ACLs in %s may refuse what roles allow, and could not be checked: %v\n", s.Path, cli.Fail(err))
		return
	}
	if len(closed) == 0 {
		return
	}
	which := "the ACL of " + closed[0] + " is"
	if len(closed) > 1 {
		which = fmt.Sprintf("the ACLs of %d nodes, such as %s, are", len(closed), closed[0])
	}
	fmt.Fprintf(out.Stderr, "warning: %s not open, and can refuse what roles allow; to let roles alone decide, run: "+
		"grove setacl --recursive %s world:anyone:cdrwa\n", which, s.Path)
}

// closedNodes returns the nodes of a subtree whose ACLs have none of the entries in open.
func closedNodes(ctx context.Context, c *client.Client, root string, open []sdk.ACL) ([]string, error) {
	paths, err := subtree.ListTree(ctx, c, root)
	if err != nil {
		return nil, err
	}
	closed, err := subtree.Parallel(ctx, paths, func(ctx context.Context, path string) (string, error) {
		acl, _, err := c.GetACL(ctx, path)
		if errors.Is(err, sdk.CodeNoNode) || slices.ContainsFunc(acl, func(entry sdk.ACL) bool { return slices.Contains(open, entry) }) {
			return "", nil
		}
		return path, err
	})
	return slices.DeleteFunc(closed, func(path string) bool { return path == "" }), err
}
