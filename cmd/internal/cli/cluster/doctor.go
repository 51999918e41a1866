package cluster

import (
	"errors"
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/server"
)

// 'grove doctor' has these exit statuses besides those of all commands.
const (
	exitWarning = 3
	exitProblem = 4
)

var exitStatuses = map[string]int{doctor.OK: cli.ExitOK, doctor.Warning: exitWarning, doctor.Problem: exitProblem}

func doctorCommand(env *cli.Env) *cobra.Command {
	var file, data string
	cmd := &cobra.Command{
		Use: "doctor", Short: "Diagnose a running cluster, a configuration file, or the data directory of a stopped member", Args: cli.RangeArgs(0, 0),
		Long: "Check the cluster of the server at --server, and print a line for each check: what is wrong, and a command that shows more\n" +
			"or helps. With --config, check the settings of a server instead, and with --data the data directory of a stopped one.\n\n" +
			"Until you confirm the upgrade to this release, the command also names the steps that the upgrade needs. Run it as an\n" +
			"administrator, before you upgrade the first member.\n\n" +
			surveyHelp + "\n\n" +
			"Exit status: 0 all is well, 3 there are warnings, 4 there is a problem, 1 the checks could not be made, 2 wrong usage.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var found doctor.Findings
			switch {
			case file != "":
				doctor.CheckConfig(cmd.Context(), &found, file, server.CheckContents)
			case data == "":
				if _, err := diagnose(cmd.Context(), env, &found); err != nil {
					if len(found) > 0 { // the command's own certificate may be the cause
						_ = printFindings(env.Out, found) // err matters more
					}
					return cli.Fail(err)
				}
			}
			if data != "" {
				doctor.CheckFolder(&found, data, file)
			}
			if err := printFindings(env.Out, found); err != nil {
				return cli.Fail(err)
			}
			if status := exitStatuses[found.Worst()]; status != cli.ExitOK {
				return &cli.ExitError{Err: errors.New("not all checks have passed"), Status: status}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&file, "config", "", "check this `FILE` with the settings of a server, as 'grove serve --config' reads it")
	cmd.Flags().StringVar(&data, "data", "", "check this data `DIR` of a stopped server")
	return cmd
}

func printFindings(out *cli.Output, found doctor.Findings) error {
	if out.JSON {
		return out.PrintJSON(found)
	}
	table := tabwriter.NewWriter(out.Stdout, 0, 0, 2, ' ', 0)
	for _, f := range found {
		fmt.Fprintln(table, cli.Escape(out.Stdout, f.State+"\t"+f.Check+"\t"+withHelp(f)))
	}
	return table.Flush()
}

func withHelp(f doctor.Finding) string {
	if f.Help == "" {
		return f.Text
	}
	return f.Text + ": " + f.Help
}
