package validator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
)

func denialsCommand(env *cli.Env) *cobra.Command {
	var follow bool
	cmd := &cobra.Command{
		Use:   "denials",
		Short: "Print the last writes that validators refused on the server at --admin",
		Long: "Print the last writes that validators refused on the server at --admin, the newest last.\n\n" +
			"A reason that begins with \"audit:\" belongs to a write that was accepted, because the rule is in mode audit.\n" +
			"\"bypassed:\" marks a write of auth.super that the rule did not check. Of a multi, the list has only the\n" +
			"operation that the module named.",
		Args: cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if follow {
				return cli.Fail(followDenials(cmd.Context(), env))
			}
			denials, err := latestDenials(cmd.Context(), env)
			switch {
			case err != nil:
				return cli.Fail(err)
			case env.Out.JSON:
				return cli.Fail(env.Out.PrintJSON(denials))
			}
			return cli.Fail(env.Out.PrintTable("TIME\tVALIDATOR\tOP\tPATH\tWHO\tREASON", func(row func(...any)) {
				for _, d := range denials {
					row(cli.FormatTime(d.Time), d.Validator, d.Op, d.Path, formatIdentities(d.Who), d.Reason)
				}
			}))
		},
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "then print later refusals as they happen, until interrupted")
	return cmd
}

// latestDenials fetches the server's denials within --timeout.
func latestDenials(ctx context.Context, env *cli.Env) ([]sdk.Denial, error) {
	ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	return env.Admin.Denials(ctx)
}

// pollInterval sets the time between two requests for denials. The server remembers only the last 256, so the command
// misses some if more happen in one interval.
const pollInterval = 500 * time.Millisecond

// followDenials prints the denials that the server remembers and then new ones, until ctx ends or a request fails.
func followDenials(ctx context.Context, env *cli.Env) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	var seen []sdk.Denial
	for {
		denials, err := latestDenials(ctx, env)
		switch {
		case errors.Is(ctx.Err(), context.Canceled):
			return nil
		case err != nil:
			return err
		}
		if err := printDenials(env.Out, newDenials(seen, denials)); err != nil {
			return err
		}
		seen = denials
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// newDenials returns the entries of denials that follow the last one in seen.
func newDenials(seen, denials []sdk.Denial) []sdk.Denial {
	if len(seen) == 0 {
		return denials
	}
	for at := range denials {
		rest := denials[:len(denials)-at]
		if overlap := min(len(rest), len(seen)); slices.EqualFunc(rest[len(rest)-overlap:], seen[len(seen)-overlap:], equalDenials) {
			return denials[len(rest):]
		}
	}
	return denials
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
		if _, err := fmt.Fprintln(out.Stdout, cli.FormatTime(d.Time), d.Validator, d.Op, d.Path, formatIdentities(d.Who), d.Reason); err != nil {
			return err
		}
	}
	return nil
}

func formatIdentities(who []sdk.Identity) string {
	var words []string
	for _, id := range who {
		words = append(words, id.Scheme+":"+id.ID)
	}
	return strings.Join(words, " ")
}
