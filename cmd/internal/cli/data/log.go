package data

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
)

func logCommand(out *cli.Output) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "log", Short: "Print the Raft log of a stopped member",
	}, logDumpCommand(out))
}

func logDumpCommand(out *cli.Output) *cobra.Command {
	var dir string
	var from, to uint64
	var flags *keyFlags
	cmd := &cobra.Command{
		Use: "dump", Short: "Print the entries of the log: which session changed which node, and when", Args: cli.RangeArgs(0, 0),
		Long: "Print the entries of the log in the data directory of a stopped server: which session changed which node, and when.\n" +
			"The data of the nodes is not printed.",
		PreRunE: func(*cobra.Command, []string) error {
			if to > 0 && from > to {
				return fmt.Errorf("log dump: --from %d is greater than --to %d", from, to)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			keys, err := flags.load(cmd.Context(), out)
			if err != nil {
				return cli.Fail(err)
			}
			return cli.Fail(offline.Source{Name: dir, Keys: keys}.Dump(out.Stdout, out.Stderr, from, to, out.JSON))
		},
	}
	dataFlag(cmd, &dir, stoppedFolderUsage)
	cmd.Flags().Uint64Var(&from, "from", 0, "`NUMBER` of the first entry to print")
	cmd.Flags().Uint64Var(&to, "to", 0, "`NUMBER` of the last entry to print; 0: the last one in the log")
	flags = addKeyFlags(cmd)
	return cmd
}
