package mirror

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// sendVersions works like sendCache, and sets Update.Version. The cache's changes cannot supply that: a deletion has no zxid
// there, and a node that comes and goes quickly causes no change. So the events of a second watch start each update.
func sendVersions(ctx context.Context, cache *client.Cache, root string, update Update, send func(Update) error) error {
	watch, err := update.session.Watch(ctx, root, sdk.WatchRecursive)
	if err != nil {
		return err
	}
	defer watch.Close()
	if update.Version, err = catchUp(ctx, update.session, cache, root); err != nil {
		return err
	}
	nodes, changes := cache.SnapshotAndChanges()
	defer changes.Close()
	update.setNodes(nodes)
	noWait, cancel := context.WithCancel(ctx)
	cancel()
	for {
		update.setState(changes.State())
		if err := send(update); err != nil {
			return err
		}
		if err := awaitEventAfter(ctx, watch, update.Version); err != nil {
			return err
		}
		if update.Version, err = catchUp(ctx, update.session, cache, root); err != nil {
			return err
		}
		batch, err := changes.NextBatch(noWait)
		if err != nil && !errors.Is(err, noWait.Err()) {
			return err
		}
		update.setChanges(batch)
	}
}

// catchUp returns the server's latest zxid, once the cache shows every change up to it.
func catchUp(ctx context.Context, c *client.Client, cache *client.Cache, root string) (int64, error) {
	if _, _, err := c.Exists(ctx, root); err != nil && !errors.Is(err, sdk.CodeNoAuth) { // a refusal has a zxid too
		return 0, err
	}
	zxid := c.LastZxid()
	return zxid, cache.Sync(ctx)
}

// awaitEventAfter skips the events of the writes up to a zxid.
func awaitEventAfter(ctx context.Context, watch *client.LastingWatch, zxid int64) error {
	for {
		e, err := watch.Next(ctx)
		if err != nil || e.Kind == client.EventLost || e.Zxid <= 0 || e.Zxid > zxid {
			return err
		}
	}
}
