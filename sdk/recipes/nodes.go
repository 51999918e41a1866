package recipes

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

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
