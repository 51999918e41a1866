package main

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

const flagsTopicName = "flags"

// flagsTopic returns the command behind 'grove help flags'. Only its help lists the global flags.
func flagsTopic() *cobra.Command {
	return &cobra.Command{
		Use:   flagsTopicName,
		Short: "List the global flags, which select the cluster, the login and the output format",
		Long: "Every command except 'grove serve' accepts the global flags. After 'grove login' you seldom need them.\n\n" +
			"Each flag has an environment variable, such as GROVE_TLS_CA for --tls-ca. The flag overrides the variable, and the\n" +
			"variable overrides the profile. See 'grove manual cli'.",
		Args: cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
}

// shortenHelp replaces the global flags in the help of every command with a line that names their help topic.
func shortenHelp(root *cobra.Command) {
	help, global := root.HelpFunc(), root.PersistentFlags()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd.Name() == flagsTopicName {
			fmt.Fprintf(cmd.OutOrStdout(), "%s\n\nGlobal Flags:\n%s", cmd.Long, global.FlagUsages())
			return
		}
		global.VisitAll(func(flag *pflag.Flag) { flag.Hidden = true }) // only here, because completion skips hidden flags
		help(cmd, args)
		if cmd.Name() != serveName {
			fmt.Fprintln(cmd.OutOrStdout(), "\n'grove help flags' lists the global flags, such as --server, --user and --json.")
		}
	})
}
