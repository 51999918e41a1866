package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server"
)

func configCheckCommand(out *cli.Output) *cobra.Command {
	var local bool
	var assumed []string
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Check the settings of a server before you deploy them",
		Long: "Check FILE and the GROVE_ variables for unknown keys, bad values and contradictions. Without --local, the files that\n" +
			"they name need not exist. To check the contents of certificates and users, run 'grove doctor --config' on the server's machine.\n\n" +
			"Give a variable the value " + config.UnknownValue + " if you lack its real value. The command then ignores contradictions in that section.",
		Args: cli.RangeArgs(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			if args[0] == "" {
				return errors.New("the name of the file is empty")
			}
			if len(assumed) > 0 && !local {
				return errors.New("--assume needs --local")
			}
			var lacksTLS error
			unknown, err := config.Verify(args[0], os.Environ(), func(c config.Config) error {
				lacksTLS = c.CheckClientTLS()
				if err := server.CheckFrontends(c); err != nil || !local {
					return err
				}
				return c.CheckMachine(assumed)
			})
			if err != nil {
				return cli.Fail(err)
			}
			if lacksTLS != nil && !slices.Contains(unknown, "tls.certificate") && !slices.Contains(unknown, "tls.key") {
				fmt.Fprintf(out.Stderr, "warning: %v; the server will not start unless flags set them\n", lacksTLS)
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
	cmd.Flags().BoolVar(&local, "local", false, "also check that this machine has the files, programs and IP addresses of the settings")
	cmd.Flags().StringArrayVar(&assumed, "assume", nil, "with --local, assume that this `PATH` and everything below it exists; repeatable")
	return cmd
}
