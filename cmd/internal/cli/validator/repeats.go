package validator

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// counted is the value of a flag that takes one value, and counts how often it is given.
type counted struct {
	pflag.Value
	times int
}

// Set implements pflag.Value.
func (c *counted) Set(text string) error {
	c.times++
	return c.Value.Set(text)
}

// warnOfRepeats makes the subcommands of a command warn of a repeated flag that takes one value, unless they get
// --allow-weak. The last value counts, as in release 0.3.0.
func warnOfRepeats(out *cli.Output, parent *cobra.Command) *cobra.Command {
	for _, cmd := range parent.Commands() {
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			if slices.Contains([]string{"string", "int", "uint64"}, flag.Value.Type()) {
				flag.Value = &counted{Value: flag.Value}
			}
		})
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if allowed, _ := cmd.Flags().GetBool("allow-weak"); !allowed { // also if the command lacks that flag
				cmd.Flags().Visit(func(flag *pflag.Flag) { warnIfRepeated(out, flag) })
			}
			return run(cmd, args)
		}
	}
	return parent
}

func warnIfRepeated(out *cli.Output, flag *pflag.Flag) {
	times := 0
	switch value := flag.Value.(type) {
	case *counted:
		times = value.times
	case checkFlag:
		if value.name == "message" {
			times = value.all.repeatedMessages()
		}
	}
	if times < 2 {
		return
	}
	remedy := ""
	if flag.Name == "schema" {
		remedy = "; install a rule for each schema, or join them with allOf and $ref"
	}
	fmt.Fprintf(out.Stderr, "warning: --%s is given %d times, and only the last one counts%s\n", flag.Name, times, remedy)
}
