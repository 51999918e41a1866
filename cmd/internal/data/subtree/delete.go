package subtree

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

const (
	// maxDeletePasses limits how often a delete walks a subtree in which other clients keep creating nodes.
	maxDeletePasses = 100
	// maxDeleteMultis limits how often DeleteAtOnce lists a subtree that other clients keep changing.
	maxDeleteMultis = 5
	// maxDeleteBytes limits a multi of deletes to half of what ZooKeeper takes by default.
	maxDeleteBytes = 512 << 10
	// deleteOverhead is the size of a delete in a multi beside its path, with room for a chroot.
	deleteOverhead = 64
)

// ErrNotAtOnce reports that a subtree is too large for one transaction or for a rule, or changes too often. Nothing is
// deleted.
var ErrNotAtOnce = errors.New("the subtree does not fit one transaction")

// DeleteAtOnce deletes a node and everything below it in one transaction. It uses a multi if the server lacks
// [sdk.OpDeleteTree].
func DeleteAtOnce(ctx context.Context, c Session, root string) error {
	defer timeout.Pause(ctx)()
	cluster, err := Open(ctx, c, nil)
	if err != nil {
		return err
	}
	if !cluster.kinds || sdk.Below(root, sdk.ZooKeeperRoot) || sdk.Below(root, sdk.GroveRoot) { // the server refuses a deleteTree there
		return cluster.deleteByMulti(ctx, root)
	}
	attempts := 0
	err = retry.IfLost(ctx, func() error {
		attempts++
		return cluster.send(ctx, []sdk.Op{{Kind: sdk.OpDeleteTree, Path: root}})
	})
	switch {
	case errors.Is(err, sdk.CodeNoNode) && attempts > 1: // the attempt without a reply has deleted it
		return nil
	case cluster.ExceedsLimit(err):
		return ErrNotAtOnce
	}
	return err
}

func (c *Cluster) deleteByMulti(ctx context.Context, root string) error {
	for attempt := range maxDeleteMultis {
		paths, err := ListTree(ctx, c.client, root)
		if attempt > 0 && errors.Is(err, sdk.CodeNoNode) {
			return nil
		}
		if err != nil {
			return err
		}
		ops, size := make([]sdk.Op, 0, len(paths)), 0
		for _, path := range slices.Backward(paths) {
			ops, size = append(ops, sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion}), size+len(path)+deleteOverhead
		}
		if size > maxDeleteBytes {
			break
		}
		err = c.send(ctx, ops)
		if c.ExceedsLimit(err) {
			break
		}
		if !errors.Is(err, sdk.CodeNoNode) && !errors.Is(err, sdk.CodeNotEmpty) && !errors.Is(err, sdk.CodeConnectionLoss) {
			return err
		}
	}
	return ErrNotAtOnce
}

// DeleteTree deletes a node and everything below it, one node at a time. Other clients may create and delete nodes there at
// the same time. It returns the number of deletes that the server has confirmed, also with an error.
func DeleteTree(ctx context.Context, c *client.Client, root string) (deleted int64, err error) {
	var count atomic.Int64
	for pass := range maxDeletePasses {
		err = changeTree(ctx, c, root, func(ctx context.Context, path string) error {
			err := c.Delete(ctx, path, sdk.AnyVersion)
			if err == nil {
				count.Add(1)
			}
			if errors.Is(err, sdk.CodeNotEmpty) && path != root { // the next pass deletes it
				return nil
			}
			return err
		})
		if pass > 0 && errors.Is(err, sdk.CodeNoNode) {
			return count.Load(), nil
		}
		if !errors.Is(err, sdk.CodeNotEmpty) {
			return count.Load(), err
		}
	}
	return count.Load(), fmt.Errorf("%w: other clients still create nodes below it after %d passes", err, maxDeletePasses)
}
