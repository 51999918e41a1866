package recipes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func waitCommand(env *cli.Env) *cobra.Command {
	var deleted bool
	var data string
	var limit time.Duration
	cmd := &cobra.Command{
		Use:   "wait PATH",
		Short: "Wait until a node exists, is deleted, or has certain data",
		Long: "Wait until a node exists, with --deleted until it does not exist, or with --data until it has that data.\n\n" +
			"The exit status is 0 when that is so, and 75 if it was not so within the time of --for, or if no server has answered.",
		Example: "  grove wait /ready --for 1m && start-clients",
		Args:    cli.RangeArgs(1, 1),
		PreRunE: checkPath,
		RunE: func(cmd *cobra.Command, args []string) error {
			var wanted []byte
			if cmd.Flags().Changed("data") {
				wanted = []byte(data)
			}
			ctx := cmd.Context()
			if limit > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, limit)
				defer cancel()
			}
			err := runSessions(ctx, cli.Sessions{Env: env}, func(ctx context.Context, c *client.Client) error {
				return waitForNode(ctx, c, args[0], !deleted, wanted)
			})
			if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return &cli.ExitError{Err: fmt.Errorf("wait %s: it did not happen within %v (--for)", args[0], limit), Status: exitUnavailable}
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&deleted, "deleted", false, "wait until the node does not exist")
	cmd.Flags().StringVar(&data, "data", "", "wait until the node has this `TEXT`")
	cmd.Flags().DurationVar(&limit, "for", 0, "wait at most so long; with 0s or without this flag as long as it takes")
	cmd.MarkFlagsMutuallyExclusive("deleted", "data")
	return cmd
}

// waitForNode waits until the node exists or, if exists is false, until it is gone. If data is not nil, the node must also
// have that data.
func waitForNode(ctx context.Context, c *client.Client, path string, exists bool, data []byte) error {
	for {
		_, found, w, err := c.ExistsW(ctx, path)
		if err != nil {
			return err
		}
		if found == exists {
			if data == nil {
				return nil
			}
			now, _, err := c.Get(ctx, path)
			if err == nil && bytes.Equal(now, data) {
				return nil
			}
			if err != nil && !errors.Is(err, sdk.CodeNoNode) {
				return err
			}
		}
		if _, err := c.AwaitWatch(ctx, w); err != nil {
			return fmt.Errorf("wait %s: %w", path, cmp.Or(c.Err(), err))
		}
	}
}
