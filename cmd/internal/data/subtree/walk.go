package subtree

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// ChildLister lists the children of a node, as [client.Client] does.
type ChildLister interface {
	Children(ctx context.Context, path string) ([]string, sdk.Stat, error)
}

// ListByDepth lists a subtree by depth: the root, its children, their children and so on. It does not enter the paths in
// skip.
func ListByDepth(ctx context.Context, c ChildLister, root string, skip ...string) ([][]string, error) {
	defer timeout.Pause(ctx)()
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
	defer timeout.Pause(ctx)()
	byDepth, err := ListByDepth(ctx, c, root, skip...)
	all := slices.Concat(byDepth...)
	slices.SortFunc(all, ComparePaths)
	return all, err
}

// changeTree calls change for a node and all below it, children first. It retries a change whose reply was lost, and skips
// nodes that no longer exist.
func changeTree(ctx context.Context, c *client.Client, root string, change func(ctx context.Context, path string) error) error {
	byDepth, err := ListByDepth(ctx, c, root)
	if err != nil {
		return err
	}
	for _, level := range slices.Backward(byDepth) {
		_, err := Parallel(ctx, level, func(ctx context.Context, path string) (none struct{}, err error) {
			err = retry.IfLost(ctx, func() error { return change(ctx, path) })
			if errors.Is(err, sdk.CodeNoNode) {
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
