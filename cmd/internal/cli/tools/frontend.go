package tools

import (
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/plugin"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// frontendCommand returns the commands for operators and authors of frontends, and the hidden one with which a server starts
// the NATS frontend.
func frontendCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(
		&cobra.Command{Use: "frontend", Short: "Run, write and check frontends for other protocols"},
		frontendListCommand(env), frontendRestartCommand(env), frontendReloadCommand(env),
		frontendNewCommand(env.Out), frontendConformCommand(env.Out), frontendProtoCommand(env.Out),
		frontendNATSCommand(),
	)
}

func frontendProtoCommand(out *cli.Output) *cobra.Command {
	return &cobra.Command{
		Use: "proto", Short: "Print frontend.proto, from which a frontend can be written in any language", Args: cli.RangeArgs(0, 0),
		RunE: func(*cobra.Command, []string) error {
			return cli.Fail(out.Print(strings.TrimSuffix(pluginpb.Source, "\n"), map[string]string{"proto": pluginpb.Source}))
		},
	}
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
