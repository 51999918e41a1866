package validator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
)

// showCounts prints the counts of audit mode, and returns an error if they are incomplete.
func showCounts(ctx context.Context, env *cli.Env) error {
	all, err := fetchCounts(ctx, env)
	switch {
	case err != nil:
	case env.Out.JSON:
		err = env.Out.PrintJSON(all)
	default:
		err = printCounts(env.Out, all.Counts)
	}
	return cmp.Or(err, incompleteCounts(all))
}

// appendCounts prints the counts after a list of denials, if the list lacks a write that they have.
func appendCounts(ctx context.Context, env *cli.Env, listed []sdk.Denial) error {
	all, err := fetchCounts(ctx, env)
	if hasUnlisted(all.Counts, listed) {
		fmt.Fprintln(env.Out.Stdout, "\nThe list lacks earlier writes. In all, rules in audit mode would have refused:")
		if err := printCounts(env.Out, all.Counts); err != nil {
			return err
		}
		err = incompleteCounts(all)
	}
	if err != nil {
		fmt.Fprintln(env.Out.Stderr, "warning:", err)
	}
	return nil
}

// hasUnlisted reports whether the first write of some count is not in a list.
func hasUnlisted(counts []sdk.DenialCount, listed []sdk.Denial) bool {
	return slices.ContainsFunc(counts, func(c sdk.DenialCount) bool {
		return !slices.ContainsFunc(listed, func(d sdk.Denial) bool {
			return d.Time == c.First && d.Validator == c.Validator && d.Path == c.Path
		})
	})
}

// fetchCounts fetches the counts of all members within --timeout.
func fetchCounts(ctx context.Context, env *cli.Env) (sdk.DenialCounts, error) {
	ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	return env.Admin.DenialCounts(ctx)
}

func printCounts(out *cli.Output, counts []sdk.DenialCount) error {
	return out.PrintTable("VALIDATOR\tWHO\tWRITES\tFIRST\tLAST\tPATH\tREASON", func(row func(...any)) {
		for _, c := range counts {
			if c.Others {
				c.Reason += " (and other paths or reasons)"
			}
			row(c.Validator, formatWriter(c.Who, c.Frontend), c.Count, cli.FormatTime(c.First), cli.FormatTime(c.Last), c.Path, c.Reason)
		}
	})
}

// incompleteCounts returns an error that says what the counts lack, or nil.
func incompleteCounts(all sdk.DenialCounts) error {
	var causes []string
	for _, id := range slices.Sorted(maps.Keys(all.Missing)) {
		causes = append(causes, id+": "+all.Missing[id])
	}
	for _, rule := range slices.Sorted(maps.Keys(all.Overflow)) {
		causes = append(causes, fmt.Sprintf("rule %s: a member had no room for the writers of %d writes", rule, all.Overflow[rule]))
	}
	if causes == nil {
		return nil
	}
	return errors.New("the counts are incomplete: " + strings.Join(causes, "; "))
}
