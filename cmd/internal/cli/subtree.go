package cli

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

// MaxInFlight limits the requests that [Parallel] has in flight.
const MaxInFlight = 256

// Parallel calls request for all items concurrently, and returns the results in the order of the items. It gives up when no
// call has returned for the length of --timeout. After an error it starts no more calls, and returns the earliest error.
func Parallel[I, T any](ctx context.Context, items []I, request func(ctx context.Context, item I) (T, error)) ([]T, error) {
	defer PauseTimeout(ctx)()
	if t, ok := ctx.Value(timeoutKey{}).(*timeoutContext); ok { // start a second timer, which the caller has not paused
		var cancel context.CancelFunc
		ctx, cancel = WithTimeout(ctx, t.timeout)
		defer cancel()
	}
	results, errs := make([]T, len(items)), make([]error, len(items))
	var next atomic.Int64
	var workers sync.WaitGroup
	end := int64(len(items))
	for range min(MaxInFlight, end) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < end; i = next.Add(1) - 1 {
				if results[i], errs[i] = request(ctx, items[i]); errs[i] != nil {
					next.Store(end)
				}
				PauseTimeout(ctx)() // restart the timeout
			}
		})
	}
	workers.Wait()
	if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
		return nil, errs[i]
	}
	return results, nil
}

// ChildLister lists the children of a node, as [client.Client] does.
type ChildLister interface {
	Children(ctx context.Context, path string) ([]string, sdk.Stat, error)
}

// listByDepth lists a subtree by depth: the root, its children, their children and so on. It does not enter the paths in
// skip.
func listByDepth(ctx context.Context, c ChildLister, root string, skip ...string) ([][]string, error) {
	defer PauseTimeout(ctx)()
	var all [][]string
	for level := []string{root}; len(level) > 0; {
		all = append(all, level)
		below, err := Parallel(ctx, level, func(ctx context.Context, path string) ([]string, error) {
			names, _, err := c.Children(ctx, path)
			if errors.Is(err, sdk.CodeNoNode) && path != root { // another client deleted it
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

// ListTree lists a node and all below it, parents first and siblings by name. It does not enter the paths in skip.
func ListTree(ctx context.Context, c ChildLister, root string, skip ...string) ([]string, error) {
	defer PauseTimeout(ctx)()
	byDepth, err := listByDepth(ctx, c, root, skip...)
	all := slices.Concat(byDepth...)
	slices.SortFunc(all, ComparePaths)
	return all, err
}

// changeTree calls change for a node and all below it, children first. It retries a change whose reply was lost, and skips
// nodes that no longer exist.
func changeTree(ctx context.Context, c *client.Client, root string, change func(ctx context.Context, path string) error) error {
	byDepth, err := listByDepth(ctx, c, root)
	if err != nil {
		return err
	}
	for _, level := range slices.Backward(byDepth) {
		_, err := Parallel(ctx, level, func(ctx context.Context, path string) (none struct{}, err error) {
			if err = Retry(ctx, func() error { return change(ctx, path) }); errors.Is(err, sdk.CodeNoNode) {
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

// maxDeletePasses limits how often DeleteTree walks a subtree in which other clients keep creating nodes.
const maxDeletePasses = 100

// DeleteTree deletes a node and everything below it. Other clients may create and delete nodes there at the same time.
func DeleteTree(ctx context.Context, c *client.Client, root string) (err error) {
	for pass := range maxDeletePasses {
		err = changeTree(ctx, c, root, func(ctx context.Context, path string) error {
			err := c.Delete(ctx, path, sdk.AnyVersion)
			if errors.Is(err, sdk.CodeNotEmpty) && path != root { // the next pass deletes it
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

// ComparePaths orders paths depth first: the nodes below /a come between /a and /a-b.
func ComparePaths(a, b string) int {
	const block = 64
	for len(a) > block && len(b) > block && a[:block] == b[:block] { // deep paths share most of their bytes
		a, b = a[block:], b[block:]
	}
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
