package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func memberMoveLeaderCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		ValidArgsFunction: cli.CompleteEach(env.CompleteMembers()),

		Use: "move-leader ID", Short: "Transfer the leadership to a voting member", Args: cli.RangeArgs(1, 1),
		Long: "Transfer the leadership to a voting member, and wait until it leads. Any member accepts the command. The members\n" +
			"briefly delay writes, and keep their clients.\n\n" +
			"The exit status is 1 if the member is unknown, an observer or down, lags behind the leader, or loses the election.",
		PreRun: func(cmd *cobra.Command, _ []string) {
			if !cmd.Flags().Changed("timeout") {
				env.Conn.Timeout = reconfigTimeout
			}
		},
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			if err := moveLeader(ctx, c, args[0]); err != nil {
				return err
			}
			return env.Out.Print(args[0]+" is the leader", map[string]string{"leader": args[0]})
		}),
	}
}

// moveLeader sends the request. ZooKeeper takes it for a change of the members, so its version never matches.
func moveLeader(ctx context.Context, c reconfigurer, id string) error {
	failure, _, err := c.Reconfig(ctx, sdk.Reshape{Members: "leader=" + id, Version: math.MaxInt64})
	if cause := errors.Unwrap(err); cause != nil {
		err = cause // without the name of the operation, "reconfig"
	}
	switch {
	case errors.Is(err, sdk.CodeBadVersion), errors.Is(err, sdk.CodeBadArguments), errors.Is(err, sdk.CodeReconfigDisabled):
		return errors.New("the server is not Grove, and does not support move-leader")
	case errors.Is(err, sdk.CodeNoAuth):
		return fmt.Errorf("%w: only an administrator or a user with the permission 'members' can transfer the leadership", err)
	case err == nil && failure != "":
		return errors.New(strings.TrimPrefix(failure, sdk.CodeBadArguments.Error()+": "))
	}
	return err
}
