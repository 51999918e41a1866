package validator

import (
	"fmt"
	"path/filepath"
	"regexp"
	"sync"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

func newCommand(out *cli.Output) *cobra.Command {
	language := "go"
	cmd := &cobra.Command{
		Use:   "new NAME",
		Short: "Create a validator project, with test cases, settings and a README",
		Long: "Create a directory with a small validator that works, its test cases, settings and a README. The directory also has the\n" +
			"library for the language, except for Go. For JavaScript and Rego, it is a rules directory with a script.",
		Args: cli.RangeArgs(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			if err := checkScaffold(args[0], language); err != nil {
				return fmt.Errorf("validator new: %w", err)
			}
			if err := scaffold(".", args[0], language); err != nil {
				return cli.Fail(fmt.Errorf("validator new %s: %w", args[0], err))
			}
			return cli.Fail(out.Print(args[0]+string(filepath.Separator), struct {
				Folder string `json:"folder"`
			}{args[0]}))
		},
	}
	cmd.Flags().StringVar(&language, "lang", language, "programming language: go, rust, assemblyscript, c, javascript or rego")
	return cmd
}

var scaffoldNames = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z][a-z0-9-]{0,62}$`) })

// checkScaffold validates the name and the language of a new validator.
func checkScaffold(name, language string) error {
	switch {
	case !scaffoldNames().MatchString(name):
		return fmt.Errorf("%q is not a name of at most 63 lower-case letters, digits and dashes that begins with a letter", name)
	case name == "grove" || name == "grove-guest":
		return fmt.Errorf("%q is the name of the library: choose another one", name)
	}
	return checkFlagOneOf("lang", language, "go", "rust", "assemblyscript", "c", "javascript", "rego")
}
