// Package accounts has the commands that manage accounts, roles, tokens and spaces, and 'grove can'. Each sends requests of
// sdk/access in a session. Passwords are hashed and tokens are made here, so the server never sees them.
package accounts

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// Commands returns the commands of this package. moreOfUser are further subcommands of 'grove user'.
func Commands(env *cli.Env, moreOfUser ...*cobra.Command) []*cobra.Command {
	user := userCommand(env)
	user.AddCommand(moreOfUser...)
	return []*cobra.Command{user, roleCommand(env), tokenCommand(env), spaceCommand(env), streamCommand(env), canCommand(env), usageCommand(env)}
}

// anyNumber is the most arguments of a command that takes a list.
const anyNumber = math.MaxInt

// names accepts from least to most arguments. It refuses an empty one, which the server would take for the caller or for
// all entries.
func names(least, most int) cobra.PositionalArgs {
	return cobra.MatchAll(cli.RangeArgs(least, most), func(cmd *cobra.Command, args []string) error {
		for i, arg := range args {
			if arg == "" {
				return fmt.Errorf("argument %d is empty; usage: %s", i+1, cmd.UseLine())
			}
		}
		return nil
	})
}

// optional returns the first argument, or "".
func optional(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}

// send sends a request, and prints the warning of its reply.
func send(ctx context.Context, out *cli.Output, c *client.Client, request access.Request) (access.Reply, error) {
	reply, err := access.Do(ctx, c, request)
	if reply.Warning != "" {
		fmt.Fprintln(out.Stderr, "warning:", reply.Warning)
	}
	return reply, err
}

// mayHaveChanged reports whether a request that has failed may still take effect.
func mayHaveChanged(err error) bool {
	return errors.Is(err, client.ErrUnknownOutcome) || errors.Is(err, sdk.CodeConnectionLoss)
}

// change sends a change. With --json it prints the entry as it is afterwards.
func change(ctx context.Context, out *cli.Output, c *client.Client, request access.Request) error {
	reply, err := send(ctx, out, c, request)
	switch {
	case err != nil || !out.JSON:
		return err
	case len(reply.Accounts) > 0:
		return out.PrintJSON(reply.Accounts[0])
	case len(reply.Roles) > 0:
		return out.PrintJSON(reply.Roles[0])
	case len(reply.Spaces) > 0:
		return out.PrintJSON(reply.Spaces[0])
	case len(reply.Streams) > 0:
		return out.PrintJSON(reply.Streams[0])
	}
	return nil
}

// removeCommand returns a command that sends an action with its only argument as the name.
func removeCommand(env *cli.Env, do access.Action, cmd *cobra.Command) *cobra.Command {
	cmd.Args = names(1, 1)
	cmd.RunE = env.Action(func(ctx context.Context, c *client.Client, args []string) error {
		return change(ctx, env.Out, c, access.Request{Do: do, Name: args[0]})
	})
	return cmd
}

// printTable prints a row for each entry, or with --json the entries.
func printTable[T any](out *cli.Output, entries []T, heading string, cells func(T) []any) error {
	if out.JSON {
		return out.PrintJSON(append([]T{}, entries...))
	}
	return out.PrintTable(heading, func(row func(...any)) {
		for _, entry := range entries {
			row(cells(entry)...)
		}
	})
}

// cell returns the items of a list as one cell of a table.
func cell(items []string) string {
	if len(items) == 0 {
		return "-"
	}
	return strings.Join(items, " ")
}

func formatTime(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339) }
