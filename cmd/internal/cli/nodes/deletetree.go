package nodes

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// deleteTree deletes a subtree in one transaction. With split, or if the subtree does not fit one, it deletes node by node,
// and says how far it has got.
func deleteTree(ctx context.Context, out *cli.Output, c *client.Client, root string, split bool) error {
	if !split {
		err := subtree.DeleteAtOnce(ctx, c, root)
		if !errors.Is(err, subtree.ErrNotAtOnce) {
			return suggestSplit(err)
		}
		fmt.Fprintf(out.Stderr, "note: %s does not fit one transaction, so its nodes are deleted one by one\n", root)
	}
	deleted, err := subtree.DeleteTree(ctx, c, root)
	if err != nil && deleted > 0 {
		return fmt.Errorf("%s is partly deleted, the deepest nodes first (%d so far; 'grove ls --recursive' lists the rest): %w", root, deleted, err)
	}
	return err
}

// suggestSplit adds --split to the refusal of a rule. A server tries the deletes one by one only within limits.
func suggestSplit(err error) error {
	if refusal, ok := errors.AsType[*sdk.Refusal](err); ok && refusal.Validator != "" {
		return fmt.Errorf("%w (nothing is deleted; with --split the nodes go one by one, as far as the rules accept that)", err)
	}
	return err
}
