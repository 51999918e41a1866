package nodes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/mirror"
)

// unreadableNodes finds the nodes that a copy lacks because the login may not read them. The server sends no events for
// those nodes, so only the listings of their parents show them.
type unreadableNodes struct {
	root string
	warn func(string)

	copied map[string]bool // by path; true for a node with null data
	paths  []string        // the unreadable nodes at the last update, sorted
}

// update lists the directories of the copy after an update, and warns if it finds other unreadable nodes than before.
func (n *unreadableNodes) update(ctx context.Context, c *client.Client, u mirror.Update) error {
	if u.Fresh {
		n.copied, n.paths = map[string]bool{}, nil
	}
	for _, node := range u.Changes {
		n.copied[node.Path] = node.Data == nil
		if node.Kind == sdk.Deleted {
			delete(n.copied, node.Path)
		}
	}
	directories := map[string]bool{}
	for node, null := range n.copied {
		if node != n.root {
			directories[path.Dir(node)] = true
		}
		if node == n.root || null {
			directories[node] = true
		}
	}
	found, err := subtree.Parallel(ctx, slices.Collect(maps.Keys(directories)), func(ctx context.Context, dir string) ([]string, error) {
		return n.children(ctx, c, dir)
	})
	if err != nil {
		return err
	}
	paths := slices.Concat(found...)
	slices.Sort(paths)
	if len(paths) > 0 && !slices.Equal(paths, n.paths) {
		n.warn(fmt.Sprintf("this login may not read %s (unreadable nodes: %d)", paths[0], len(paths)))
	}
	n.paths = paths
	return nil
}

// err returns an error that wraps sdk.CodeNoAuth if there are unreadable nodes.
func (n *unreadableNodes) err() error {
	if _, hasRoot := n.copied[n.root]; !hasRoot && len(n.copied) > 0 { // no listing shows the root
		return fmt.Errorf("%s: %w", n.root, sdk.CodeNoAuth)
	}
	if len(n.paths) > 0 {
		return fmt.Errorf("%s: %w (unreadable nodes: %d)", n.paths[0], sdk.CodeNoAuth, len(n.paths))
	}
	return nil
}

// children returns the children of a node that are not copied, and that the server refuses to list.
func (n *unreadableNodes) children(ctx context.Context, c *client.Client, parent string) (paths []string, err error) {
	names, _, err := c.Children(ctx, parent)
	if err != nil && !errors.Is(err, sdk.CodeNoAuth) && !errors.Is(err, sdk.CodeNoNode) {
		return nil, err
	}
	for _, name := range names {
		child := sdk.JoinPath(parent, name)
		if _, copied := n.copied[child]; !copied {
			if _, _, err := c.Children(ctx, child); errors.Is(err, sdk.CodeNoAuth) {
				paths = append(paths, child)
			}
		}
	}
	return paths, ctx.Err()
}
