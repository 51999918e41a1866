package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/sdk/access"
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

// DurationFlag defines a flag that sets milliseconds. Besides Go's durations it takes days, such as 90d.
func DurationFlag(cmd *cobra.Command, millis *int64, name, usage string) {
	cmd.Flags().Func(name, usage, func(text string) error {
		factor := int64(1)
		if days, ok := strings.CutSuffix(text, "d"); ok && strings.Trim(days, "0123456789") == "" {
			text, factor = days+"h", 24
		}
		d, err := time.ParseDuration(text)
		if *millis = d.Milliseconds() * factor; err != nil || *millis < 1000 || *millis > access.MaxTTL {
			return errors.New("give a time from 1s to 3650d, such as 30m, 24h or 90d")
		}
		return nil
	})
}
