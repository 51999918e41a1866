package subtree

import (
	"cmp"
	"context"
	"fmt"
	"os/signal"
	"syscall"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/wire"
)

// Command writes a copy for a command of the program, and prints the outcome.
type Command struct {
	Options
	Nodes      []Node
	Ephemerals []string // that the copy has, and Nodes has not
	DryRun     bool
	Quiet      bool // a real run prints nothing unless --json is given
}

// Run opens a session, and writes or tries the copy. It returns an error unless the subtree is, or would be, equal to the
// copy.
func (c *Command) Run(ctx context.Context, env *cli.Env) error {
	env.Conn.RequestLimit = wire.HighestFrameLimit // the server knows its own limit
	config, err := env.Conn.ClientConfig()
	if err != nil {
		return err
	}
	if !signal.Ignored(syscall.SIGHUP) { // the ACLs must be closed when the terminal is
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	ctx, cancel := cli.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	return env.WithClient(ctx, func(session *client.Client) error {
		defer cli.PauseTimeout(ctx)()
		cluster, err := Open(ctx, session, config.Auth)
		if err != nil {
			return err
		}
		plan, err := cluster.Plan(ctx, c.Nodes, c.Options)
		if err != nil {
			return err
		}
		plan.Ephemerals = c.Ephemerals
		var predicted error
		if c.DryRun {
			predicted = plan.Try(ctx)
		} else if err := plan.Write(ctx); err != nil {
			return env.Admin.ExplainDenial(ctx, session, err)
		}
		return cmp.Or(c.print(env.Out, plan), env.Admin.ExplainDenial(ctx, session, predicted), plan.Incomplete())
	})
}

// maxWarnings limits the warnings that are printed as text.
const maxWarnings = 10

func (c *Command) print(out *cli.Output, plan *Plan) error {
	if out.JSON {
		return out.PrintJSON(plan)
	}
	if len(plan.Ephemerals) > 0 {
		fmt.Fprintf(out.Stderr, "%s left out, such as %s: they belong to sessions or leases\n", count(len(plan.Ephemerals), "ephemeral node"), plan.Ephemerals[0])
	}
	if len(plan.Newer) > 0 {
		fmt.Fprintf(out.Stderr, "%s not in the backup, such as %s: --delete deletes them\n", count(len(plan.Newer), "node"), plan.Newer[0])
	}
	for _, warning := range plan.Warnings[:min(len(plan.Warnings), maxWarnings)] {
		fmt.Fprintln(out.Stderr, "warning:", warning)
	}
	if more := len(plan.Warnings) - maxWarnings; more > 0 {
		fmt.Fprintf(out.Stderr, "%s more, which --json lists\n", count(more, "warning"))
	}
	if plan.Untried > 0 {
		fmt.Fprintf(out.Stderr, "%s not tried, because the server would have to apply earlier ones first\n", count(plan.Untried, "change"))
	}
	switch {
	case c.DryRun:
		lines := make([]string, len(plan.Steps))
		for i, step := range plan.Steps {
			lines[i] = fmt.Sprintf("%-6s %s", step.Do, step.Path)
		}
		return out.PrintList(append(lines, count(len(plan.Steps), "change")+" to make"), nil)
	case c.Quiet:
		return nil
	}
	return out.Print(count(len(plan.Steps), "change")+" made", nil)
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
