package recipes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/recipes"
)

func electCommand(env *cli.Env) *cobra.Command {
	var name string
	var grace time.Duration
	cmd := &cobra.Command{
		Use:   "elect PATH [flags] [-- COMMAND [ARGUMENT...]]",
		Short: "Run a command while this program is the leader, or print who leads",
		Long: "Be a candidate for the leadership at PATH, and run a command as the leader. When the leadership may be lost, the command and\n" +
			"its children get SIGTERM, and SIGKILL after the time of --grace. Then this program is a candidate again. It ends when the\n" +
			"command ends by itself. Programs that use LeaderSelector of Curator take part.\n\n" +
			"Without a command, print the name of the leader.\n\n" +
			"The exit status is that of the command, or 75 if no server has answered or, without a command, if nobody leads, 127 if the\n" +
			"command cannot be started, or 128 and the number of the signal that has ended the command.\n\n" +
			"The variable " + tokenVariable + " has a number that is greater than that of every earlier leader.",
		Example: "  grove elect /leaders/scheduler -- scheduler --verbose",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 || len(args) > 1 && cmd.ArgsLenAtDash() != 1 {
				return fmt.Errorf("usage: %s", cmd.UseLine())
			}
			return nil
		},
		PreRunE: checkPath,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				return printLeader(env, cmd, args)
			}
			return runSessions(cmd.Context(), env, func(ctx context.Context, c *client.Client) error {
				return runAsLeader(ctx, env, &recipes.Election{Client: c, Path: args[0], Data: []byte(name)}, grace, args[1:])
			})
		},
	}
	host, _ := os.Hostname()
	cmd.Flags().StringVar(&name, "name", host, "tell others that this is the name of the candidate")
	cmd.Flags().Lookup("name").DefValue = "" // keeps the host name out of the help text
	graceFlag(cmd, &grace)
	return cmd
}

func printLeader(env *cli.Env, cmd *cobra.Command, args []string) error {
	return env.Action(func(ctx context.Context, c *client.Client, args []string) error {
		leader, exists, err := (&recipes.Election{Client: c, Path: args[0]}).Leader(ctx)
		switch {
		case err != nil:
			return err
		case !exists:
			return &cli.ExitError{Err: fmt.Errorf("elect %s: nobody leads", args[0]), Status: exitUnavailable}
		}
		return env.Out.Print(formatData(leader.Data), struct {
			Leader string `json:"leader"`
			Node   string `json:"node"`
			Token  int64  `json:"token"`
		}{string(leader.Data), leader.Node, leader.Token})
	})(cmd, args)
}

// runAsLeader runs a command whenever this program is the leader, until the command exits by itself or the session ends.
func runAsLeader(ctx context.Context, env *cli.Env, election *recipes.Election, grace time.Duration, command []string) error {
	for {
		hold, err := election.Campaign(ctx)
		if err != nil {
			return err
		}
		err = runWhileHeld(ctx, env, hold, grace, command)
		releasing, cancel := context.WithTimeout(context.WithoutCancel(ctx), env.Conn.Timeout)
		_ = hold.Release(releasing) // if this fails, the leadership ends with the session
		cancel()
		f, ok := errors.AsType[*cli.ExitError](err)
		if !ok || f.Status != cli.ExitLost || ctx.Err() != nil {
			return err
		}
		fmt.Fprintln(env.Out.Stderr, "grove: candidate again:", err)
	}
}
