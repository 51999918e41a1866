package mirror

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Client returns a source that opens sessions of its own. The copy starts again with each new session. It has the limits of
// a [client.Cache]: it skips the states between quick changes of a node, and can show a part of a transaction.
func Client(config client.Config) Source {
	return func(ctx context.Context, root string, send func(Update) error) error {
		c, err := client.Dial(ctx, config)
		if err != nil {
			return err
		}
		defer c.Close()
		cache, err := c.Cache(root)
		if err != nil {
			return err
		}
		defer cache.Close()
		select {
		case <-cache.Ready():
			return sendCache(ctx, cache, send)
		case <-cache.Done():
			return cache.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// sendCache sends the nodes of a cache, and then its changes.
func sendCache(ctx context.Context, cache *client.Cache, send func(Update) error) error {
	changes := cache.Changes() // begins before the snapshot, so it repeats what that has
	defer changes.Close()
	written := map[string]int64{} // the zxid of the data of each node in the copy
	first := Update{Fresh: true}
	for _, node := range cache.Snapshot() {
		written[node.Path] = node.Stat.Mzxid
		first.Changes = append(first.Changes, changeOf(sdk.Created, &node))
	}
	if err := send(first); err != nil {
		return err
	}
	for {
		c, err := changes.Next(ctx)
		if err != nil {
			return err
		}
		var change sdk.Change
		switch zxid, known := written[c.Path()]; {
		case c.After == nil && known && c.Before.Stat.Mzxid >= zxid:
			delete(written, c.Path())
			change = sdk.Change{Kind: sdk.Deleted, Path: c.Path()}
		case c.After == nil, known && c.After.Stat.Mzxid <= zxid:
			continue
		case known:
			written[c.Path()], change = c.After.Stat.Mzxid, changeOf(sdk.Changed, c.After)
		default:
			written[c.Path()], change = c.After.Stat.Mzxid, changeOf(sdk.Created, c.After)
		}
		if err := send(Update{Changes: []sdk.Change{change}}); err != nil {
			return err
		}
	}
}

func changeOf(kind sdk.ChangeKind, node *client.Node) sdk.Change {
	return sdk.Change{Kind: kind, Path: node.Path, Data: node.Data, Version: node.Stat.Version, Owner: node.Stat.EphemeralOwner}
}
