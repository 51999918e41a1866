package validator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

func statusCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "status [NAME]",
		Short: "Print calls, refusals, failures, time and fuel of the rules on the server at --admin",
		Long: "Print calls, refusals, failures, time and fuel of all rules on the server at --admin, or more about one rule. TIME\n" +
			"and FUEL are those of all calls together, SLOWEST and MOST those of a single call.",
		Args: cli.RangeArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			rules, err := fetchRules(cmd.Context(), env, args...)
			switch {
			case err != nil:
				return cli.Fail(err)
			case env.Out.JSON:
				return cli.Fail(env.Out.PrintJSON(rules))
			case len(args) == 1:
				return cli.Fail(printLines(env.Out, statusLines(&rules[0])))
			}
			return cli.Fail(env.Out.PrintTable("NAME\tMODE\tCALLS\tDENIED\tAUDITED\tFAILED\tTIME\tSLOWEST\tFUEL\tMOST\tSTATE", func(row func(...any)) {
				for _, r := range rules {
					row(r.Name, r.Mode, r.Calls, r.Denied, r.Audited, r.Failed, rounded(r.Nanos), rounded(r.MaxNanos), r.Fuel, r.MaxFuel, stateText(r))
				}
			}))
		},
	}
}

// fetchRules reads the state of all rules, or of the named one, from the server at --admin.
func fetchRules(ctx context.Context, env *cli.Env, name ...string) ([]admit.RuleStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	address, err := env.Admin.Locate(ctx)
	if err != nil {
		return nil, err
	}
	rules := []admit.RuleStatus{}
	if err := cli.GetJSON(ctx, address, "/validators", &rules); err != nil || len(name) == 0 {
		return rules, err
	}
	rules = slices.DeleteFunc(rules, func(r admit.RuleStatus) bool { return r.Name != name[0] })
	if len(rules) == 0 {
		return nil, fmt.Errorf("validator status %s: the server at --admin has no such rule", name[0])
	}
	return rules, nil
}

// line is one thing to print.
type line struct {
	name  string
	value any
}

// printLines prints a line for each thing.
func printLines(out *cli.Output, lines []line) error {
	for _, l := range lines {
		if _, err := fmt.Fprintf(out.Stdout, "%-9s %v\n", l.name, l.value); err != nil {
			return err
		}
	}
	return nil
}

// statusLines are all values that a server has about a rule.
func statusLines(r *admit.RuleStatus) []line {
	var codes []string
	for _, code := range []sdk.Code{sdk.CodeBadArguments, sdk.CodeNoAuth} {
		codes = append(codes, fmt.Sprintf("%d %s", r.Codes[code.Error()], code))
	}
	return []line{
		{"state", stateText(*r)}, {"version", fmt.Sprintf("%#x", r.Version)},
		{"calls", r.Calls}, {"denied", fmt.Sprintf("%d (%s)", r.Denied, strings.Join(codes, ", "))},
		{"audited", r.Audited}, {"failed", r.Failed}, {"bypassed", r.Bypassed},
		{"time", fmt.Sprintf("%v in all, %v for the slowest call", rounded(r.Nanos), rounded(r.MaxNanos))},
		{"", classesText(r.Times, func(bound int64) string { return time.Duration(bound).String() })},
		{"fuel", fmt.Sprintf("%d in all, %d at most for a call", r.Fuel, r.MaxFuel)},
		{"", classesText(r.Fuels, func(bound int64) string { return fmt.Sprint(bound) })},
		{"memory", fmt.Sprintf("%d bytes in %d instances", r.Memory, r.Instances)},
		{"fault", cmp.Or(r.LastFault, "none")}, {"denial", denialText(r.LastDenial)},
	}
}

// classesText lists the classes of a histogram that are not empty.
func classesText(h admit.Histogram, unit func(int64) string) string {
	var words []string
	for i, count := range h.Counts {
		switch {
		case count == 0:
		case i < len(h.Bounds):
			words = append(words, fmt.Sprintf("%d calls up to %s", count, unit(h.Bounds[i])))
		default:
			words = append(words, fmt.Sprintf("%d calls above", count))
		}
	}
	return cmp.Or(strings.Join(words, ", "), "none")
}

func denialText(d *sdk.Denial) string {
	if d == nil {
		return "none"
	}
	return strings.Join([]string{cli.FormatTime(d.Time), d.Op, d.Path, whoText(d.Who), d.Reason}, " ")
}

func rounded(nanos int64) time.Duration { return time.Duration(nanos).Round(time.Microsecond) }

// stateText says whether the module runs, and if not why.
func stateText(r admit.RuleStatus) string {
	switch {
	case r.Quarantined > 0:
		return "quarantined until it judges a write: " + r.LastFault
	case r.Ready:
		return "ready"
	}
	return cmp.Or(r.Error, "compiling")
}
