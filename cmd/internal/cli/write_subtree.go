package cli

import (
	"cmp"
	"context"
	"fmt"
	"os/signal"
	"syscall"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/wire"
)

// SubtreeWriter writes the copy of a subtree for a command, and prints the outcome.
type SubtreeWriter struct {
	subtree.Copy
	DryRun bool
	Quiet  bool // a real run prints nothing unless --json is given
}

// Run opens a session, and writes or tries the copy. It returns an error unless the subtree is, or would be, equal to the
// copy.
func (c *SubtreeWriter) Run(ctx context.Context, env *Env) error {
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
	ctx, cancel := timeout.With(ctx, env.Conn.Timeout)
	defer cancel()
	return env.WithClient(ctx, func(session *client.Client) error {
		defer timeout.Pause(ctx)()
		cluster, err := subtree.Open(ctx, session, config.Auth)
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

func (c *SubtreeWriter) print(out *Output, plan *subtree.Plan) error {
	if out.JSON {
		return out.PrintJSON(plan)
	}
	for _, note := range plan.Notes() {
		fmt.Fprintln(out.Stderr, note)
	}
	switch {
	case c.DryRun:
		lines := make([]string, len(plan.Steps))
		for i, step := range plan.Steps {
			lines[i] = fmt.Sprintf("%-6s %s", step.Do, step.Path)
		}
		return out.PrintList(append(lines, plan.Changes()+" to make"), nil)
	case c.Quiet:
		return nil
	}
	return out.Print(plan.Changes()+" made", nil)
}
