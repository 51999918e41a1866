package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
)

// RangeArgs accepts from least to most arguments. Unlike the check of cobra, its error shows the command's usage line.
func RangeArgs(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > most && slices.Contains([]string{"true", "false", "auto"}, args[most]) {
			return fmt.Errorf("usage: %s; a flag takes the value %s only as --FLAG=%[2]s", cmd.UseLine(), args[most])
		}
		if len(args) < least || len(args) > most {
			return fmt.Errorf("usage: %s", cmd.UseLine())
		}
		return nil
	}
}

// Parent adds subcommands to cmd and returns it. Without a subcommand, cmd prints its help.
func Parent(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	cmd.Args = cobra.NoArgs // an argument can only be an unknown subcommand
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	cmd.AddCommand(subcommands...)
	return cmd
}
