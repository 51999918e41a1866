package tools

import (
	"context"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/server/etcdport"
	"github.com/grove-coordination/grove/cmd/internal/server/gcpacer"
	"github.com/grove-coordination/grove/cmd/internal/server/natsport"
	"github.com/grove-coordination/grove/cmd/internal/server/profiling"
	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
	"github.com/grove-coordination/grove/sdk/plugin"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// frontendCommand returns the commands for operators and authors of frontends, and the hidden ones with which a server
// starts its own.
func frontendCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(
		&cobra.Command{Use: "frontend", Short: "Run, write and check frontends for other protocols"},
		frontendListCommand(env), frontendRestartCommand(env), frontendReloadCommand(env),
		frontendNewCommand(env.Out), frontendConformCommand(env.Out), frontendProtoCommand(env.Out), frontendHostCommand(env.Out),
		frontendNATSCommand(), frontendEtcdCommand(), frontendSoakCommand(), frontendCopyCommand(),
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
				gcpacer.Limit(memory)
			}
			gcpacer.MakeRoom()
			// The goroutines end with the process.
			go gcpacer.Release(context.Background())
			go profiling.ServeNATS(context.Background(), os.Getenv(profiling.Variable))
			plugin.Serve(natsport.New(slog.Default)) // does not return
		},
	}
	cmd.Flags().Int64Var(&memory, "memory", 0, "collect garbage to stay below so many `BYTES`")
	return cmd
}

func frontendEtcdCommand() *cobra.Command {
	return &cobra.Command{
		Use: "etcd", Short: "Serve etcd's clients as a plugin; etcd.listen does so in the server", Args: cli.RangeArgs(0, 0), Hidden: true,
		Run: func(*cobra.Command, []string) { plugin.Serve(etcdport.New(slog.Default)) }, // does not return
	}
}

func frontendSoakCommand() *cobra.Command {
	return &cobra.Command{
		Use: "soak", Short: "Serve the teams of 'grove soak --whole' as a plugin", Args: cli.RangeArgs(0, 0), Hidden: true,
		Run: func(*cobra.Command, []string) { plugin.Serve(new(teams.Plugin)) }, // does not return
	}
}
