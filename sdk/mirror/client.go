package mirror

import (
	"context"
	"sync"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Client returns a source that opens sessions of its own. The copy starts again with each new session. It uses a
// [client.Client.StrictCache], and skips the states between quick changes of a node. While writers outrun the client, no
// update arrives, and [Update.AsOf] stands still.
//
// The source remembers its last copy of a root until the context ends, so a new session transfers only changed data.
func Client(config client.Config) Source {
	var sessions Sessions
	return func(ctx context.Context, root string, send func(Update) error) error {
		defer func() {
			if ctx.Err() != nil {
				sessions.caches.Delete(root)
			}
		}()
		c, err := client.Dial(ctx, config)
		if err != nil {
			return err
		}
		defer c.Close()
		return sessions.Source(c)(ctx, root, send)
	}
}

// Sessions makes sources for a program that opens its sessions itself. It remembers the last copy of each root, so a new
// session transfers only changed data. The zero value is ready for use.
type Sessions struct {
	// Versions makes the sources set [Update.Version], and send an update for each write, even if the writes have left the
	// copy as it was. It costs a second watch, and two more requests for each update.
	Versions bool

	caches sync.Map // by root, the last *client.Cache that was ready
}

// Source returns a source like [Client] that uses the session of c. The source fails once that session has ended.
func (s *Sessions) Source(c *client.Client) Source {
	return func(ctx context.Context, root string, send func(Update) error) error {
		_, _, _ = c.Exists(ctx, "/") // for the zxid, which a refusal has too; the cache reports a session that has ended
		first := Update{Fresh: true, session: c, zxid: c.LastZxid()}
		cache, err := s.openCache(c, root)
		if err != nil {
			return err
		}
		defer cache.Close()
		select {
		case <-cache.Ready():
			s.caches.Store(root, cache)
			if s.Versions {
				return sendVersions(ctx, cache, root, first, send)
			}
			return sendCache(ctx, cache, first, send)
		case <-cache.Done():
			return cache.Err()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *Sessions) openCache(c *client.Client, root string) (*client.Cache, error) {
	if last, ok := s.caches.Load(root); ok {
		return last.(*client.Cache).Reopen(c), nil
	}
	return c.StrictCache(root)
}

// sendCache sends the nodes of a cache in the given update, and then its changes.
func sendCache(ctx context.Context, cache *client.Cache, update Update, send func(Update) error) error {
	nodes, changes := cache.SnapshotAndChanges()
	defer changes.Close()
	update.setNodes(nodes)
	for {
		update.setState(changes.State())
		err := send(update)
		if err != nil {
			return err
		}
		batch, err := changes.NextBatch(ctx)
		if err != nil {
			return err
		}
		update.setChanges(batch)
	}
}

func (u *Update) setState(state *client.CacheState) { u.Zxid, u.AsOf = state.Zxid, state.AsOf }

// setNodes fills the first update of a cache.
func (u *Update) setNodes(nodes []client.Node) {
	for _, node := range nodes {
		u.Changes = append(u.Changes, changeOf(sdk.Created, &node))
		u.zxid = max(u.zxid, node.Stat.Czxid)
	}
}

// setChanges turns an update of a cache into the next update.
func (u *Update) setChanges(batch []client.Change) {
	u.Fresh, u.Changes = false, make([]sdk.Change, len(batch))
	for i, c := range batch {
		switch {
		case c.After == nil:
			u.Changes[i] = sdk.Change{Kind: sdk.Deleted, Path: c.Path()}
		case c.Before == nil:
			u.Changes[i] = changeOf(sdk.Created, c.After)
			u.zxid = max(u.zxid, c.After.Stat.Czxid)
		default:
			u.Changes[i] = changeOf(sdk.Changed, c.After)
		}
	}
}

func changeOf(kind sdk.ChangeKind, node *client.Node) sdk.Change {
	return sdk.Change{Kind: kind, Path: node.Path, Data: node.Data, Version: node.Stat.Version, Owner: node.Stat.EphemeralOwner}
}
