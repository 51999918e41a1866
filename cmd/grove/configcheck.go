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
			"they name need not exist.\n\n" +
			"With --local, the command fails if the server would not start on this machine. Run it as the server's user. It reads the\n" +
			"files and runs data.key_command as the server does. It also compares node.id, the keys and cluster.members with the data\n" +
			"directory. It changes nothing, and the member can keep running. So it does not find a port that is in use, or damaged data.\n\n" +
			"Give a variable the value " + config.UnknownValue + " if you lack its real value. The command then ignores contradictions in that section.",
		Args: cli.RangeArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return errors.New("the name of the file is empty")
			}
			if len(assumed) > 0 && !local {
				return errors.New("--assume needs --local")
			}
			var lacksTLS error
			var unread []string
			unknown, err := config.Verify(args[0], os.Environ(), func(c config.Config) error {
				if local {
					unread = c.Unread(assumed)
					return server.Check(cmd.Context(), c, assumed)
				}
				lacksTLS = c.CheckClientTLS()
				return server.CheckValues(cmd.Context(), c)
			})
			if err != nil {
				return cli.Fail(err)
			}
			if lacksTLS != nil && !slices.Contains(unknown, "tls.certificate") && !slices.Contains(unknown, "tls.key") {
				fmt.Fprintf(out.Stderr, "warning: %v; the server will not start unless flags set them\n", lacksTLS)
			}
			unknown = append(unknown, unread...)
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
	cmd.Flags().BoolVar(&local, "local", false, "check that the server would start on this machine")
	cmd.Flags().StringArrayVar(&assumed, "assume", nil, "with --local, assume that this `PATH` and everything below it exists, and do not read it or run data.key_command; repeatable")
	return cmd
}
