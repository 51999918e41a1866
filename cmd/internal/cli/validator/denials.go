package validator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
)

func denialsCommand(env *cli.Env) *cobra.Command {
	var follow, counts bool
	cmd := &cobra.Command{
		Use:   "denials",
		Short: "Print the last writes that validators refused in the cluster",
		Long: "Print the last writes that validators refused on all members, the newest last. The exit status is 1 if a member\n" +
			"does not answer. A reason can quote data: for a private node, give a login that may read it with --user.\n\n" +
			"Four marks before a reason mean that the write was accepted. \"audit:\": the rule is in mode audit. \"allowed:\":\n" +
			"the module failed, and on_error is allow. \"bypassed:\": the rule does not check writes of superusers.\n" +
			"\"warning:\": the client got a warning. Of a multi, the list has only the operation that the validator named.\n\n" +
			"Users who manage a rule also see the log lines and the panic of its module, if it has failed.\n\n" +
			"--counts shows who would break if you enforced a rule that is in audit mode. The counts survive floods and restarts,\n" +
			"and start again when the rule changes in more than its mode. The exit status is 1 if they are incomplete.",
		Args: cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case counts && follow:
				return errors.New("validator denials: give either --counts or --follow")
			case counts:
				return cli.Fail(showCounts(cmd.Context(), env))
			case follow:
				return cli.Fail(followDenials(cmd.Context(), env))
			}
			all, err := latestDenials(cmd.Context(), env)
			switch {
			case err != nil:
			case env.Out.JSON:
				err = env.Out.PrintJSON(all.Denials)
			default:
				err = cmp.Or(printDenialTable(env.Out, all.Denials), appendCounts(cmd.Context(), env, all.Denials))
			}
			return cli.Fail(cmp.Or(err, incomplete(all.Missing)))
		},
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "then print later refusals as they happen, until interrupted")
	cmd.Flags().BoolVar(&counts, "counts", false, "count what audit mode would have refused, by rule, writer, path and reason")
	return cmd
}

// printDenialTable prints a row for each denial, and then each different trace once.
func printDenialTable(out *cli.Output, denials []sdk.Denial) error {
	err := out.PrintTable("TIME\tVALIDATOR\tOP\tPATH\tWHO\tREASON", func(row func(...any)) {
		for _, d := range denials {
			row(cli.FormatTime(d.Time), d.Validator, d.Op, d.Path, formatWriter(d.Who, d.Frontend), d.Reason)
		}
	})
	for i, d := range denials {
		repeats := func(later sdk.Denial) bool { return later.Validator == d.Validator && later.Trace == d.Trace }
		if err == nil && d.Trace != "" && !slices.ContainsFunc(denials[i+1:], repeats) {
			err = out.Printf("\nThe failure of %s at %s:%s\n", d.Validator, cli.FormatTime(d.Time), indented(d.Trace, "    "))
		}
	}
	return err
}

// latestDenials fetches the denials of all members within --timeout.
func latestDenials(ctx context.Context, env *cli.Env) (sdk.ClusterDenials, error) {
	ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	return env.Admin.ClusterDenials(ctx)
}

// incomplete returns an error that names the members whose denials are missing, or nil if there are none.
func incomplete(missing map[string]string) error {
	var causes []string
	for _, id := range slices.Sorted(maps.Keys(missing)) {
		causes = append(causes, id+": "+missing[id])
	}
	if causes == nil {
		return nil
	}
	return errors.New("the denials of some members are missing: " + strings.Join(causes, "; "))
}

// pollInterval sets the time between two requests for denials. The server remembers only the last 256 of a team, so the
// command misses some if more happen in one interval.
const pollInterval = 500 * time.Millisecond

// followDenials prints the denials that the server remembers and then new ones, until ctx ends or a request is refused.
func followDenials(ctx context.Context, env *cli.Env) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	seen := make(map[string][]sdk.Denial) // by member
	var missing map[string]string
	polling := cli.Polling{Stderr: env.Out.Stderr}
	for {
		all, err := latestDenials(ctx, env)
		switch {
		case errors.Is(ctx.Err(), context.Canceled):
			return nil
		case polling.Check(err) != nil:
			return err
		}
		if err := printDenials(env.Out, advance(seen, all.Denials)); err != nil {
			return err
		}
		if len(all.Missing) > len(missing) {
			fmt.Fprintln(env.Out.Stderr, "grove:", incomplete(all.Missing))
		}
		missing = all.Missing
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// advance returns the denials that are new on their members, oldest first, and notes them in seen.
func advance(seen map[string][]sdk.Denial, denials []sdk.Denial) (fresh []sdk.Denial) {
	byMember := make(map[string][]sdk.Denial)
	for _, d := range denials {
		byMember[d.Member] = append(byMember[d.Member], d)
	}
	for member, list := range byMember {
		fresh = append(fresh, newDenials(seen[member], list)...)
		seen[member] = list
	}
	slices.SortStableFunc(fresh, func(a, b sdk.Denial) int { return cmp.Compare(a.Time, b.Time) })
	return fresh
}

// newDenials returns the entries of denials that were added since seen. The server adds at the end, but drops anywhere.
func newDenials(seen, denials []sdk.Denial) []sdk.Denial {
	for i, denial := range denials {
		at := slices.IndexFunc(seen, func(old sdk.Denial) bool { return equalDenials(old, denial) })
		if at < 0 {
			return denials[i:]
		}
		seen = seen[at+1:]
	}
	return nil
}

func equalDenials(a, b sdk.Denial) bool {
	return a.Time == b.Time && a.Validator == b.Validator && a.Path == b.Path && a.Op == b.Op && a.Session == b.Session &&
		a.Reason == b.Reason && slices.Equal(a.Who, b.Who)
}

func printDenials(out *cli.Output, denials []sdk.Denial) error {
	for _, d := range denials {
		if out.JSON {
			if err := out.PrintJSON(d); err != nil {
				return err
			}
			continue
		}
		reason := d.Reason + indented(d.Trace, "    ")
		if err := out.Printf("%v %v %v %v %v %v\n", cli.FormatTime(d.Time), d.Validator, d.Op, d.Path, formatWriter(d.Who, d.Frontend), reason); err != nil {
			return err
		}
	}
	return nil
}

// formatWriter returns the identities of a client, and the plugin through which it came.
func formatWriter(who []sdk.Identity, frontend string) string {
	var words []string
	for _, id := range who {
		words = append(words, id.Scheme+":"+id.ID)
	}
	if frontend != "" {
		words = append(words, "via", frontend)
	}
	return strings.Join(words, " ")
}
