package cluster

import (
	"errors"
	"fmt"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// 'grove doctor' has these exit statuses besides those of all commands.
const (
	exitWarning = 3
	exitProblem = 4
)

// finding holds the result of one check.
type finding struct {
	Check string `json:"check"`
	State string `json:"state"` // ok, warning or problem
	Text  string `json:"text"`
	Help  string `json:"help,omitempty"` // a command or step that shows more or repairs it
}

// findings collects results.
type findings []finding

func (f *findings) ok(check, format string, args ...any) { f.add(check, "ok", "", format, args) }

func (f *findings) warn(check, help, format string, args ...any) {
	f.add(check, "warning", help, format, args)
}

func (f *findings) fail(check, help, format string, args ...any) {
	f.add(check, "problem", help, format, args)
}

func (f *findings) add(check, state, help, format string, args []any) {
	*f = append(*f, finding{check, state, parse.OneLine(fmt.Errorf(format, args...)), help})
}

// okIfNone records a check as passed, unless it already has a finding.
func (f *findings) okIfNone(check, format string, args ...any) {
	for i := range *f {
		if (*f)[i].Check == check {
			return
		}
	}
	f.ok(check, format, args...)
}

func (f findings) status() int {
	status := cli.ExitOK
	for i := range f {
		switch f[i].State {
		case "problem":
			return exitProblem
		case "warning":
			status = exitWarning
		}
	}
	return status
}

func doctorCommand(env *cli.Env) *cobra.Command {
	var config, data string
	cmd := &cobra.Command{
		Use: "doctor", Short: "Check a running cluster, the settings of a server, or a stopped data folder", Args: cli.RangeArgs(0, 0),
		Long: "Check the cluster of the server at --server, and print a line for each check: what is wrong, and a command that shows more\n" +
			"or helps. With --config, check the settings of a server instead, and with --data the data folder of a stopped one.\n\n" +
			"Exit status: 0 all is well, 3 there are warnings, 4 there is a problem, 1 the checks could not be made, 2 wrong usage.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var found findings
			switch {
			case config != "":
				checkConfig(&found, config)
			case data == "":
				if err := checkCluster(cmd.Context(), env, &found); err != nil {
					return cli.Fail(err)
				}
			}
			if data != "" {
				checkFolder(&found, data)
			}
			if err := printFindings(env.Out, found); err != nil {
				return cli.Fail(err)
			}
			if status := found.status(); status != cli.ExitOK {
				return &cli.ExitError{Err: errors.New("the checks have found something"), Status: status}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&config, "config", "", "check this `FILE` with the settings of a server, as 'grove serve --config' reads it")
	cmd.Flags().StringVar(&data, "data", "", "check this data `FOLDER` of a stopped server")
	return cmd
}

func printFindings(out *cli.Output, found findings) error {
	if out.JSON {
		return out.PrintJSON(found)
	}
	table := tabwriter.NewWriter(out.Stdout, 0, 0, 2, ' ', 0)
	for _, f := range found {
		line := f.State + "\t" + f.Check + "\t" + f.Text
		if f.Help != "" {
			line += ": " + f.Help
		}
		fmt.Fprintln(table, line)
	}
	return table.Flush()
}
