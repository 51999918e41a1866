package nats

import (
	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// Commands returns the command nats with its subcommands.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{natsCommand(env)}
}

// natsCommand returns the parent of the commands for subscribers.
func natsCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(
		&cobra.Command{Use: "nats", Short: "Print the changes that Grove publishes to NATS, and the state of publishers and consumers"},
		tailCommand(env), statusCommand(env), consumerCommand(env), asyncAPICommand(env),
	)
}
