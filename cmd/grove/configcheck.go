package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server"
)

// checkVariable lets the Helm chart use 'grove config check' without knowing the release of its image, which has no shell.
// Earlier releases ignore the variable, and run the arguments. They would refuse a name that begins with GROVE_.
const checkVariable = "CHECK_GROVE_CONFIG"

// arguments returns the command line, or the command that checkVariable asks for.
func arguments() []string {
	if file := os.Getenv(checkVariable); file != "" {
		return []string{"config", "check", file}
	}
	return os.Args[1:]
}

func configCheckCommand(out *cli.Output) *cobra.Command {
	return &cobra.Command{
		Use:   "check FILE",
		Short: "Check the settings of a server before you deploy them",
		Long: "Check FILE and the GROVE_ variables for unknown keys, bad values and contradictions. The certificates, programs and\n" +
			"other files that they name need not exist. To check certificates and users, run 'grove doctor --config' on the server's machine.\n\n" +
			"Give a variable the value " + config.UnknownValue + " if you lack its real value. The command then ignores contradictions in that section.\n" +
			"With " + checkVariable + "=FILE in the environment, grove runs this command instead of its arguments. The Helm chart uses that.",
		Args: cli.RangeArgs(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			if args[0] == "" {
				return errors.New("the name of the file is empty")
			}
			unknown, err := config.Verify(args[0], os.Environ(), server.CheckFrontends)
			if err != nil {
				return cli.Fail(err)
			}
			if out.JSON {
				return cli.Fail(out.PrintJSON(map[string]any{"valid": true, "unchecked": append([]string{}, unknown...)}))
			}
			line := args[0] + " is valid"
			if len(unknown) > 0 {
				line += "; not checked: " + strings.Join(unknown, ", ")
			}
			_, err = fmt.Fprintln(out.Stdout, line)
			return cli.Fail(err)
		},
	}
}
