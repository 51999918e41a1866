package recipes

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

var (
	numberedName = regexp.MustCompile(`\d{10}$`)

	// sharedName finds the beginning that the names of all nodes of a contender have.
	sharedName = regexp.MustCompile(`^(_c_.+?-)(latch-\d+-)?(lock-|latch-|__WRIT__|__READ__|__lock__|__rlock__)-?\d+$`)
)

// breakLock deletes the node in args, and the other nodes of its contender, in one transaction. No later holder has a node
// with that name, so a repeat does no harm.
func breakLock(ctx context.Context, c *client.Client, args []string) error {
	node := args[0]
	if sdk.ValidatePath(node) != nil || !numberedName.MatchString(node) {
		return fmt.Errorf("--break: %s is not the node of a holder; 'grove lock PATH --wait 0s -- true' names that node", node)
	}
	lock, name := sdk.SplitPath(node)
	if err := c.Sync(ctx, lock); err != nil {
		return err
	}
	children, _, err := c.Children(ctx, lock)
	if err != nil {
		return err
	}
	if !slices.Contains(children, name) {
		return fmt.Errorf("%s: %w", node, sdk.CodeNoNode)
	}
	shared := sharedName.FindStringSubmatch(name)
	var ops []sdk.Op
	for _, child := range children {
		if child == name || shared != nil && strings.HasPrefix(child, shared[1]) {
			ops = append(ops, sdk.Op{Kind: sdk.OpDelete, Path: sdk.JoinPath(lock, child), Version: sdk.AnyVersion})
		}
	}
	_, err = c.Multi(ctx, ops...)
	return err
}
