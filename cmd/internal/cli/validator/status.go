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
	"github.com/grove-coordination/grove/cmd/internal/rules"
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
			all, err := fetchRules(cmd.Context(), env, args...)
			switch {
			case err != nil:
				return cli.Fail(err)
			case env.Out.JSON:
				return cli.Fail(env.Out.PrintJSON(all))
			}
			noteMember(cmd.Context(), env)
			if len(args) == 1 {
				return cli.Fail(printFields(env.Out, statusFields(&all[0])))
			}
			return cli.Fail(printRules(env.Out, all))
		},
	}
}

// noteMember says on standard error which member the figures describe. It says nothing if the admin port does not tell.
func noteMember(ctx context.Context, env *cli.Env) {
	ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	var status cli.ServerStatus
	address, err := env.Admin.Locate(ctx)
	if err == nil && env.Admin.GetJSONWithLogin(ctx, address, "/status", &status) == nil && status.Node != "" {
		fmt.Fprintf(env.Out.Stderr, "note: this describes the member %s, which counts only the writes of its own clients; "+
			"--server names another\n", status.Node)
	}
}

// printRules prints a row for each rule, and then the trace or cause for each one that has failed lately.
func printRules(out *cli.Output, all []admit.RuleStatus) error {
	err := out.PrintTable("NAME\tMODE\tCALLS\tDENIED\tAUDITED\tFAILED\tTIME\tSLOWEST\tFUEL\tMOST\tSTATE", func(row func(...any)) {
		for _, r := range all {
			state := formatState(r)
			if r.Outdated != "" {
				state += "; outdated: " + r.Outdated
			}
			if r.Weak != "" {
				state += "; weak: " + r.Weak
			}
			row(r.Name, r.Mode, r.Calls, r.Denied, r.Audited, r.Failed, roundNanos(r.Nanos), roundNanos(r.MaxNanos), r.Fuel, r.MaxFuel, state)
		}
	})
	for _, r := range all {
		cause := cmp.Or(r.LastTrace, r.LastFault)
		if err == nil && r.Failing && cause != "" {
			err = out.Printf("\nThe last failure of %s:%s\n", r.Name, indented(cause, "    "))
		}
	}
	return err
}

// indented returns the lines of a trace, each after a line break and a margin.
func indented(trace, margin string) string {
	if trace == "" {
		return ""
	}
	return strings.ReplaceAll("\n"+trace, "\n", "\n"+margin)
}

// fetchRules reads the status of all rules, or of the named one, from the admin port.
func fetchRules(ctx context.Context, env *cli.Env, name ...string) ([]admit.RuleStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	all := []admit.RuleStatus{}
	err := env.Admin.Await(ctx, func(address string) error { return env.Admin.GetJSONWithLogin(ctx, address, "/validators", &all) })
	if err != nil || len(name) == 0 {
		return all, err
	}
	exact := slices.ContainsFunc(all, func(r admit.RuleStatus) bool { return r.Name == name[0] })
	all = slices.DeleteFunc(all, func(r admit.RuleStatus) bool {
		return r.Name != name[0] && (exact || r.Name != rules.SpacePrefix(r.Name)+name[0])
	})
	if len(all) == 0 {
		return nil, fmt.Errorf("validator status %s: the server at --admin has no such rule", name[0])
	}
	return all, nil
}

// field holds a name and a value that are printed on one line.
type field struct {
	name  string
	value any
}

// printFields prints one line for each field.
func printFields(out *cli.Output, lines []field) error {
	for _, l := range lines {
		if err := out.Printf("%-9s %v\n", l.name, l.value); err != nil {
			return err
		}
	}
	return nil
}

// statusFields returns everything that a server reports about a rule.
func statusFields(r *admit.RuleStatus) []field {
	var codes []string
	for _, code := range []sdk.Code{sdk.CodeBadArguments, sdk.CodeNoAuth} {
		codes = append(codes, fmt.Sprintf("%d %s", r.Codes[code.Error()], code))
	}
	lines := []field{
		{"state", formatState(*r)}, {"version", fmt.Sprintf("%#x", r.Version)},
		{"calls", r.Calls}, {"denied", fmt.Sprintf("%d (%s)", r.Denied, strings.Join(codes, ", "))},
		{"audited", r.Audited}, {"warned", r.Warned}, {"failed", r.Failed}, {"bypassed", r.Bypassed},
		{"time", fmt.Sprintf("%v in all, %v for the slowest call", roundNanos(r.Nanos), roundNanos(r.MaxNanos))},
		{"", formatHistogram(r.Times, func(bound int64) string { return time.Duration(bound).String() })},
		{"fuel", fmt.Sprintf("%d in all, %d at most for a call", r.Fuel, r.MaxFuel)},
		{"", formatHistogram(r.Fuels, func(bound int64) string { return fmt.Sprint(bound) })},
		{"memory", fmt.Sprintf("%d bytes in %d instances", r.Memory, r.Instances)},
		{"fault", cmp.Or(r.LastFault, "none") + indented(r.LastTrace, "          ")}, {"denial", formatDenial(r.LastDenial)},
	}
	if r.NearLimit != "" {
		lines = append(lines, field{"limit", r.NearLimit})
	}
	if r.Outdated != "" {
		lines = append(lines, field{"outdated", r.Outdated + "; 'grove validator upgrade " + r.Name + "' ends that"})
	}
	if r.Weak != "" {
		lines = append(lines, field{"weak", r.Weak})
	}
	return lines
}

// formatHistogram lists the buckets of a histogram that are not empty.
func formatHistogram(h admit.Histogram, unit func(int64) string) string {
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

func formatDenial(d *sdk.Denial) string {
	if d == nil {
		return "none"
	}
	return strings.Join([]string{cli.FormatTime(d.Time), d.Op, d.Path, formatWriter(d.Who, d.Frontend), d.Reason}, " ")
}

func roundNanos(nanos int64) time.Duration { return time.Duration(nanos).Round(time.Microsecond) }

// formatState says whether the module runs and, if it does not, why.
func formatState(r admit.RuleStatus) string {
	switch {
	case r.Quarantined > 0:
		return "quarantined until it validates a write: " + r.LastFault
	case r.Ready && r.NearLimit != "" && !r.Failing:
		return "ready, and near a limit: " + r.NearLimit
	case r.Ready:
		return "ready"
	}
	return cmp.Or(r.Error, "compiling")
}
