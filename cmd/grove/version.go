package main

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/version"
)

func versionCommand(out *cli.Output) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this binary",
		Args:  cli.RangeArgs(0, 0),
		RunE: func(*cobra.Command, []string) error {
			build := version.OfBinary()
			return cli.Fail(out.Print(build.String(), build))
		},
	}
}

// rewriteVersionFlag replaces --version with the command version if the arguments name no command. The root cannot have
// such a flag, because it would hide that of a command, as in 'grove --version 3 set /app x'.
func rewriteVersionFlag(root *cobra.Command, args []string) []string {
	i := slices.Index(args, "--version")
	if i < 0 {
		return args
	}
	others := slices.Delete(slices.Clone(args), i, i+1)
	if cmd, _, err := root.Find(others); err != nil || cmd != root {
		return args
	}
	return append([]string{"version"}, others...)
}
