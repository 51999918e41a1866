package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// requestsAtOnce is how many requests a command has in flight while it works through a subtree.
const requestsAtOnce = 256

// each calls request for every item, many at once, and returns the results in their order. It gives up when no call has
// returned for the time of --timeout. After an error it begins no more calls, and returns that of the first failed item.
func each[I, T any](ctx context.Context, items []I, request func(ctx context.Context, item I) (T, error)) ([]T, error) {
	defer hold(ctx)()
	if p, ok := ctx.Value(patienceKey{}).(*patience); ok { // a timer of its own, which the caller's holds do not stop
		var cancel context.CancelFunc
		ctx, cancel = newPatience(ctx, p.timeout)
		defer cancel()
	}
	results, errs := make([]T, len(items)), make([]error, len(items))
	var next atomic.Int64
	var workers sync.WaitGroup
	end := int64(len(items))
	for range min(requestsAtOnce, end) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < end; i = next.Add(1) - 1 {
				if results[i], errs[i] = request(ctx, items[i]); errs[i] != nil {
					next.Store(end)
				}
				hold(ctx)() // the time begins again
			}
		})
	}
	workers.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return nil, errs[i]
	}
	return results, nil
}

// levels lists a subtree by depth: the root, its children, their children and so on. It does not enter the paths in skip.
func levels(ctx context.Context, k *client.Client, root string, skip ...string) ([][]string, error) {
	defer hold(ctx)()
	var all [][]string
	for level := []string{root}; len(level) > 0; {
		all = append(all, level)
		below, err := each(ctx, level, func(ctx context.Context, path string) ([]string, error) {
			names, _, err := k.Children(ctx, path)
			if errors.Is(err, sdk.CodeNoNode) && path != root { // deleted meanwhile
				return nil, nil
			}
			for i, name := range names {
				names[i] = sdk.JoinPath(path, name)
			}
			return names, err
		})
		if err != nil {
			return nil, err
		}
		level = slices.DeleteFunc(slices.Concat(below...), func(path string) bool { return slices.Contains(skip, path) })
	}
	return all, nil
}

// subtree lists a node and all below it, parents first and siblings by name. It does not enter the paths in skip.
func subtree(ctx context.Context, k *client.Client, root string, skip ...string) ([]string, error) {
	defer hold(ctx)()
	byDepth, err := levels(ctx, k, root, skip...)
	all := slices.Concat(byDepth...)
	slices.SortFunc(all, comparePaths)
	return all, err
}

// changeTree calls change for a node and all below it, children first. It repeats a change whose reply was lost, and passes
// over nodes that are gone by then.
func changeTree(ctx context.Context, k *client.Client, root string, change func(ctx context.Context, path string) error) error {
	byDepth, err := levels(ctx, k, root)
	if err != nil {
		return err
	}
	for _, level := range slices.Backward(byDepth) {
		_, err := each(ctx, level, func(ctx context.Context, path string) (none struct{}, err error) {
			if err = repeat(ctx, func() error { return change(ctx, path) }); errors.Is(err, sdk.CodeNoNode) {
				err = nil
			}
			return none, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// maxDeletePasses is how often deleteTree goes through a subtree in which other clients create nodes.
const maxDeletePasses = 100

// deleteTree deletes a node and everything below it. Other clients may create and delete nodes there at the same time.
func deleteTree(ctx context.Context, k *client.Client, root string) (err error) {
	for pass := range maxDeletePasses {
		err = changeTree(ctx, k, root, func(ctx context.Context, path string) error {
			err := k.Delete(ctx, path, sdk.AnyVersion)
			if errors.Is(err, sdk.CodeNotEmpty) && path != root { // left for the next pass
				return nil
			}
			return err
		})
		if pass > 0 && errors.Is(err, sdk.CodeNoNode) {
			return nil
		}
		if !errors.Is(err, sdk.CodeNotEmpty) {
			return err
		}
	}
	return fmt.Errorf("%w: other clients still create nodes below it after %d passes", err, maxDeletePasses)
}

// comparePaths puts the nodes below /a between /a and /a-b.
func comparePaths(a, b string) int {
	for i := range min(len(a), len(b)) {
		switch {
		case a[i] == b[i]:
		case a[i] == '/':
			return -1
		case b[i] == '/':
			return 1
		default:
			return cmp.Compare(a[i], b[i])
		}
	}
	return cmp.Compare(len(a), len(b))
}
