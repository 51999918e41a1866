package validator

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// single is the value of a flag that takes one value.
type single struct {
	pflag.Value
	name  string
	given *string
}

// IsBoolFlag tells pflag whether to show a value in the help.
func (s *single) IsBoolFlag() bool { return s.Type() == "bool" }

// Set implements pflag.Value.
func (s *single) Set(text string) error {
	switch {
	case s.given == nil || *s.given == text:
		s.given = &text
		return s.Value.Set(text)
	case s.name == "schema":
		return errors.New("the flag is given twice: install a rule for each schema, or join them with allOf and $ref")
	}
	return errors.New("the flag is given twice, and takes one value")
}

// refuseRepeats makes the subcommands of a command refuse a second value for a flag that takes one.
func refuseRepeats(parent *cobra.Command) *cobra.Command {
	for _, cmd := range parent.Commands() {
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			if kind := flag.Value.Type(); !strings.HasSuffix(kind, "Array") && !strings.HasSuffix(kind, "Slice") {
				flag.Value = &single{Value: flag.Value, name: flag.Name}
			}
		})
	}
	return parent
}
