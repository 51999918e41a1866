package kv

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// nodeBatch is how many nodes of a snapshot are read at once. Each may have a megabyte.
const nodeBatch = 16

// visitFunc receives a node as it was at zxid. Public says whether every client may read its data.
type visitFunc func(path string, data []byte, public bool, zxid int64) error

// reconcile makes the bucket equal to the subtree, and sets u.start.
func (u *updater) reconcile(ctx context.Context) error {
	seen := map[string]bool{}
	var unnamed int64
	err := u.scan(ctx, func(path string, data []byte, public bool, zxid int64) error {
		if path == u.root {
			return nil
		}
		key, ok := keyOf(u.root, path)
		if !ok {
			unnamed++
			return nil
		}
		if !u.visibility.Shows(public) {
			return nil
		}
		seen[key] = true
		if u.bucket.entries[key].has(data) {
			return nil
		}
		return u.bucket.put(ctx, key, data, zxid)
	})
	if err != nil {
		return err
	}
	u.unnamed.Store(unnamed)
	if unnamed > 0 {
		u.log.Warn("some nodes have no key in the bucket: their paths are too long", "bucket", u.bucket.name, "nodes", unnamed)
	}
	for _, key := range slices.Sorted(maps.Keys(u.bucket.entries)) {
		if u.bucket.entries[key].exists && !seen[key] {
			if err := u.bucket.remove(ctx, key, u.start); err != nil {
				return err
			}
		}
	}
	return nil
}

// startAt sets u.start. It returns an error if the bucket is ahead of zxid, because a server that lags cannot correct it.
func (u *updater) startAt(zxid int64) error {
	u.start = zxid
	for _, e := range u.bucket.entries {
		if e.zxid > zxid {
			return fmt.Errorf("the bucket has changes up to zxid %#x, and the tree up to %#x: this server has not caught up yet", e.zxid, zxid)
		}
	}
	return nil
}

// scan sets u.start, and visits each node of the subtree as it was at that zxid or later. It prefers a snapshot
// from the core.
func (u *updater) scan(ctx context.Context, visit visitFunc) error {
	snapshot, err := u.host.Snapshot(ctx, u.root)
	switch {
	case err == nil:
		return errors.Join(u.scanSnapshot(ctx, snapshot, visit), snapshot.Close())
	case errors.Is(err, sdk.CodeNoNode):
	case !errors.Is(err, sdk.CodeNoAuth):
		return fmt.Errorf("snapshot: %w", err)
	}
	return u.scanTree(ctx, visit)
}

func (u *updater) scanSnapshot(ctx context.Context, snapshot sdk.Snapshot, visit visitFunc) error {
	if err := u.startAt(snapshot.Zxid()); err != nil {
		return err
	}
	nodes := make([]sdk.Change, nodeBatch)
	for {
		n, err := snapshot.Next(ctx, nodes)
		for i := range n {
			if err := visit(nodes[i].Path, nodes[i].Data, !nodes[i].Private, u.start); err != nil {
				return err
			}
		}
		clear(nodes[:n])
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("snapshot: %w", err)
		}
	}
}

// scanTree reads the subtree node by node. A node may have changed after u.start. It then gets the zxid of that write, so
// that the older changes that the updater applies afterwards do not overwrite it.
func (u *updater) scanTree(ctx context.Context, visit visitFunc) error {
	status, err := u.host.Status(ctx)
	if err != nil {
		return fmt.Errorf("status: %w", err)
	}
	if err := u.startAt(status.Zxid); err != nil {
		return err
	}
	session, err := treeclient.Open(ctx, u.host)
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	for todo := []string{u.root}; len(todo) > 0; {
		path := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		replies, err := session.CallAll(ctx, sdk.Op{Kind: sdk.OpGetData, Path: path}, sdk.Op{Kind: sdk.OpGetChildren, Path: path})
		if err != nil {
			return err
		}
		switch node := &replies[0]; node.Code {
		case sdk.OK:
			if err := visit(path, node.Result.Data, true, max(u.start, node.Result.Stat.Mzxid)); err != nil {
				return err
			}
		case sdk.CodeNoNode, sdk.CodeNoAuth:
		default:
			return fmt.Errorf("%s: %w", path, node.Code)
		}
		for _, name := range replies[1].Result.Children {
			if child := sdk.JoinPath(path, name); child != sdk.GroveRoot {
				todo = append(todo, child)
			}
		}
	}
	return nil
}
