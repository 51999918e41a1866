package nodes

import (
	"context"
	"errors"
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

	copied map[string]bool  // by path; true for a node with null data or unreadable children
	paths  []string         // the unreadable nodes at the last update, sorted
	listed map[string]int64 // the pzxid of each directory at its last listing; -1 if the copy lacked a child
}

// listing is the result for one directory.
type listing struct {
	dir        string
	pzxid      int64
	unreadable []string
}

// update checks the directories of the copy after an update.
func (n *unreadableNodes) update(ctx context.Context, c *client.Client, u mirror.Update) error {
	if u.Fresh {
		n.copied, n.paths, n.listed = map[string]bool{}, nil, nil
	}
	for _, node := range u.Changes {
		n.copied[node.Path] = node.Data == nil
		if node.Kind == sdk.Deleted {
			delete(n.copied, node.Path)
			delete(n.listed, path.Dir(node.Path)) // the node may only have become unreadable
		}
	}
	directories := map[string]bool{}
	for node, null := range n.copied {
		if node != n.root {
			directories[path.Dir(node)] = true
		}
		if data := string(u.Nodes[node]); node == n.root || null || u.Fresh && (data == "" || data == emptyObject) {
			directories[node] = true
		}
	}
	found, err := subtree.Parallel(ctx, slices.Collect(maps.Keys(directories)), func(ctx context.Context, dir string) (listing, error) {
		return n.list(ctx, c, dir)
	})
	if err != nil {
		return err
	}
	var paths []string
	n.listed = map[string]int64{}
	for _, l := range found {
		paths = append(paths, l.unreadable...)
		n.listed[l.dir] = l.pzxid
		if _, copied := n.copied[l.dir]; copied && len(l.unreadable) > 0 {
			n.copied[l.dir] = true
		}
	}
	if _, hasRoot := n.copied[n.root]; !hasRoot && len(n.copied) > 0 { // no listing shows the root
		paths = append(paths, n.root)
	}
	slices.Sort(paths)
	n.paths = paths
	return nil
}

// list finds the children of a node that are not copied, and that the server refuses to list. It transfers the names
// only if a child was created or deleted since the last listing.
func (n *unreadableNodes) list(ctx context.Context, c *client.Client, dir string) (listing, error) {
	if pzxid, ok := n.listed[dir]; ok {
		if stat, exists, err := c.Exists(ctx, dir); err == nil && exists && stat.Pzxid == pzxid {
			return listing{dir: dir, pzxid: pzxid}, nil
		}
	}
	names, stat, err := c.Children(ctx, dir)
	if err != nil && !errors.Is(err, sdk.CodeNoAuth) && !errors.Is(err, sdk.CodeNoNode) {
		return listing{}, err
	}
	l := listing{dir: dir, pzxid: stat.Pzxid}
	for _, name := range names {
		child := sdk.JoinPath(dir, name)
		if _, copied := n.copied[child]; !copied {
			l.pzxid = -1 // the copy lacks this child, so the next update must list again
			if _, _, err := c.Children(ctx, child); errors.Is(err, sdk.CodeNoAuth) {
				l.unreadable = append(l.unreadable, child)
			}
		}
	}
	return l, ctx.Err()
}
