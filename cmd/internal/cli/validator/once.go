package validator

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// once is the value of a flag that refuses a second value, which would replace the first.
type once struct {
	pflag.Value
	flag *pflag.Flag
}

// Set implements pflag.Value.
func (o once) Set(text string) error {
	switch {
	case o.flag.Changed && o.flag.Name == "schema":
		return errors.New("a rule has one schema: install a rule for each, or join them with allOf and $ref")
	case o.flag.Changed:
		return errors.New("the flag is given twice, and takes only one value")
	}
	return o.Value.Set(text)
}

// refuseRepeats makes the subcommands of a command refuse a repeated flag that takes one value.
func refuseRepeats(parent *cobra.Command) *cobra.Command {
	for _, cmd := range parent.Commands() {
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			if slices.Contains([]string{"string", "int", "uint64"}, flag.Value.Type()) && flag.Name != "cel" && flag.Name != "message" {
				flag.Value = once{flag.Value, flag}
			}
		})
	}
	return parent
}
