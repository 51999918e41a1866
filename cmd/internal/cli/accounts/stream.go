package accounts

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

func streamCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "stream", Short: "Manage the NATS streams that accounts have for themselves",
		Long: "Manage the NATS streams that accounts have for themselves. Such a stream has what its account may read, also in\n" +
			"spaces, and no other account reaches its consumers. A token with --allow gets one for its paths when it first\n" +
			"uses JetStream. The other logins of an account use the shared stream until 'grove stream set'.",
	},
		setStreamCommand(env), listStreamsCommand(env),
		removeCommand(env, access.RemoveStream, &cobra.Command{
			Use: "remove ID", Short: "Delete a stream with its messages and consumers", ValidArgsFunction: cobra.NoFileCompletions,
			Long: "Delete a stream with its messages and consumers. 'grove stream list' prints the IDs.",
		}),
	)
}

func setStreamCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "set USER [PATH...]", Short: "Give an account its own stream, or replace the paths of that stream", Args: names(1, anyNumber),
		Long: "Give an account its own stream, or replace the paths of that stream. Without paths, it has the spaces in which the\n" +
			"account has roles now, and no public nodes. The list replaces the former one: the stream loses the values below a\n" +
			"path that you leave out, even unread ones.\n\n" +
			"With a new stream, the account's NATS clients reconnect, and no longer reach the shared stream, their consumers\n" +
			"there, or the bucket. It needs that account's login, or the role admin.",
		Example:           "  grove stream set web\n  grove stream set web /shop /config",
		ValidArgsFunction: complete(env, access.ListAccounts, ""),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			return change(ctx, env.Out, c, access.Request{Do: access.SetStream, Name: args[0], Paths: args[1:]})
		}),
	}
}

func listStreamsCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "Print the streams that you may see", Args: names(0, 0),
		RunE: env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
			reply, err := send(ctx, env.Out, c, access.Request{Do: access.ListStreams})
			if err != nil {
				return err
			}
			return printTable(env.Out, reply.Streams, "ID\tUSER\tFOR\tPATHS", func(s access.Stream) []any {
				logins := "account"
				if s.OfTokens {
					logins = "tokens"
				}
				return []any{s.ID, s.Account, logins, cell(s.Paths)}
			})
		}),
	}
}
