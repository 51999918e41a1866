package recipes

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// over reports whether an error says that the session is over, and with it the ephemeral nodes.
func over(err error) bool {
	return errors.Is(err, sdk.CodeSessionExpired) || errors.Is(err, client.ErrClosed)
}

// remove deletes an ephemeral node of this session, however often the connection breaks. When ctx ends, it goes on in the
// background until the node is gone.
func remove(ctx context.Context, c *client.Client, node string) error {
	err := removeOnce(ctx, c, node)
	for errors.Is(err, client.ErrUnknownOutcome) && ctx.Err() == nil {
		err = removeOnce(ctx, c, node)
	}
	if err != nil && ctx.Err() != nil {
		abandon(c, node)
	}
	return err
}

// abandon deletes an ephemeral node of this session in the background.
func abandon(c *client.Client, node string) {
	go func() { _ = remove(context.Background(), c, node) }() // ends with the session: every call fails then
}

func removeOnce(ctx context.Context, c *client.Client, node string) error {
	stat, there, err := c.Exists(ctx, node)
	if err == nil && there && stat.EphemeralOwner == c.SessionID() { // not that of another with the same name
		err = c.Delete(ctx, node, sdk.AnyVersion)
	}
	if over(err) || errors.Is(err, sdk.CodeNoNode) {
		return nil
	}
	return err
}

// gone waits until a node is deleted or changed.
func gone(ctx context.Context, c *client.Client, node string) error {
	_, _, w, err := c.GetW(ctx, node)
	if errors.Is(err, sdk.CodeNoNode) {
		return nil
	}
	if err != nil {
		return err
	}
	return fired(ctx, c, w)
}

// fired waits for the event of one of some watches.
func fired(ctx context.Context, c *client.Client, watches ...*client.Watch) error {
	_, err := c.AwaitWatch(ctx, watches...)
	return err
}

// follow yields the children of a node, sorted by name, as they are and whenever they have changed. It ends with an
// error.
func follow(ctx context.Context, c *client.Client, path string) iter.Seq2[[]client.Node, error] {
	return func(yield func([]client.Node, error) bool) {
		last, first := []client.Node{}, true
		for all, err := range followAll(ctx, c, path) {
			now := slices.DeleteFunc(all, func(n client.Node) bool {
				parent, _ := sdk.SplitPath(n.Path)
				return parent != path
			})
			if err == nil && !first && slices.EqualFunc(last, now, sameNode) {
				continue
			}
			if last, first = now, false; !yield(now, err) {
				return
			}
		}
	}
}

func sameNode(a, b client.Node) bool { return a.Path == b.Path && a.Stat.Mzxid == b.Stat.Mzxid }

// followAll yields a node and all below it, sorted by path, as they are and after each change. It ends with an error.
func followAll(ctx context.Context, c *client.Client, path string) iter.Seq2[[]client.Node, error] {
	return func(yield func([]client.Node, error) bool) {
		cache, err := c.Cache(path)
		if err != nil {
			yield(nil, err)
			return
		}
		defer cache.Close()
		select {
		case <-cache.Ready():
		case <-cache.Done():
			yield(nil, cache.Err())
			return
		case <-ctx.Done():
			yield(nil, ctx.Err())
			return
		}
		for changes := cache.Changes(); yield(cache.Snapshot(), nil); {
			if _, err := changes.Next(ctx); err != nil {
				yield(nil, err)
				return
			}
		}
	}
}
