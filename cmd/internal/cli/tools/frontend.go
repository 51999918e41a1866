package tools

import (
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// frontendCommand returns the commands for authors of frontends, and the hidden one with which a server starts the NATS
// frontend.
func frontendCommand(out *cli.Output) *cobra.Command {
	return cli.Parent(
		&cobra.Command{Use: "frontend", Short: "Write a frontend for another protocol, and check it"},
		frontendNewCommand(out), frontendConformCommand(out),
		frontendNATSCommand(),
	)
}

func frontendNATSCommand() *cobra.Command {
	var memory int64
	cmd := &cobra.Command{
		Use:    "nats",
		Short:  "Publish every change to NATS; a server starts this command itself",
		Args:   cli.RangeArgs(0, 0),
		Hidden: true,
		Run: func(*cobra.Command, []string) {
			if memory > 0 {
				debug.SetMemoryLimit(memory)
			}
			plugin.Serve(nats.New()) // does not return
		},
	}
	cmd.Flags().Int64Var(&memory, "memory", 0, "collect garbage to stay below so many `BYTES`")
	return cmd
}
