package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// SkipRefusedHint follows a list of refused nodes.
const SkipRefusedHint = "--skip-refused makes all changes that the rules accept, including deletes"

// AddAllowNewReaders defines the flag that accepts new readers. form begins its help, as in "for FILE: ".
func AddAllowNewReaders(cmd *cobra.Command, allowed *bool, form string) {
	cmd.Flags().BoolVar(allowed, "allow-new-readers", false, form+"write the data even if it leaves its space, or gets an ACL with new readers")
}

// AddPlan defines the flag that takes the ID of a plan.
func AddPlan(cmd *cobra.Command, reviewed *string) {
	cmd.Flags().Func("plan", "write only the plan with this `ID`, which a dry run has printed, or else nothing", func(id string) error {
		if *reviewed = strings.TrimSpace(id); !subtree.IsPlanID(*reviewed) { // as with a variable that is not set
			return errors.New("this is not the ID of a plan; --dry-run prints the ID after 'plan:'")
		}
		return nil
	})
}

// SubtreeWriter writes the copy of a subtree for a command, and prints the outcome.
type SubtreeWriter struct {
	subtree.Copy
	DryRun bool
	Quiet  bool // a real run prints nothing unless --json is given

	Reviewed string // if set, the ID that the plan must have; a dry run prints the ID if the options are Guarded

	AllowNewReaders bool
	IfClearText     error // if set, Run returns it unless the cluster confirms that it encrypts its data

	Guards []protection.Guard // of the original
	Spaces []access.Space     // of the original, which Run adds where it can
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
		if c.IfClearText != nil {
			if !cluster.TellsKinds() { // ZooKeeper must get no reconfig
				return c.IfClearText
			} else if encrypts, err := protection.Encrypts(ctx, session); !encrypts {
				return cmp.Or(err, c.IfClearText)
			}
		}
		var added []access.Space
		if cluster.TellsKinds() {
			added, err = c.restoreSpaces(ctx, env.Out, session)
			if err != nil {
				return err
			}
		}
		plan, err := cluster.Plan(ctx, c.Nodes, c.Options)
		if err != nil {
			return err
		}
		plan.Ephemerals = c.Ephemerals
		if c.Reviewed != "" {
			if err := plan.Review().Check(c.Reviewed); err != nil {
				return errors.Join(fmt.Errorf("%w; nothing is written", err), env.Out.PrintList(stepLines(plan), plan))
			}
		}
		lost, err := protection.Lost(ctx, session, c.Guards, plan.Copies, added...)
		if err := cmp.Or(err, lost.Refusal(c.AllowNewReaders, protection.AllowFlag)); err != nil {
			return fmt.Errorf("%w; no data is written", err)
		}
		plan.Unprotected = append(lost.Exposed, lost.Warnings...)
		for _, warning := range plan.Unprotected { // now, because a write that fails can leave a part of the data
			env.Out.Notef("warning: %s", warning)
		}
		var predicted error
		if c.DryRun {
			id := plan.Review().ID() // before a trial changes the data of parents
			if predicted = plan.Try(ctx); predicted == nil && c.Guarded {
				plan.ID = id
			}
		} else if err := plan.Write(ctx); err != nil {
			if len(plan.Refused) > 0 {
				err = errors.Join(err, c.print(env.Out, plan))
			}
			return err
		}
		return cmp.Or(c.print(env.Out, plan), predicted, plan.Incomplete())
	})
}

// restoreSpaces adds the spaces of the original where it can, and names them.
func (c *SubtreeWriter) restoreSpaces(ctx context.Context, out *Output, session *client.Client) ([]access.Space, error) {
	added, err := protection.RestoreSpaces(ctx, session, c.Spaces, c.Nodes, c.DryRun)
	verb := "is"
	if c.DryRun {
		verb = "would be"
	}
	for _, space := range added {
		fmt.Fprintf(out.Stderr, "the space %s at %s %s added again, without its roles and users; 'grove user grant USER %s' gives it an owner\n",
			space.Name, space.Path, verb, access.OwnerRole(space.Name))
	}
	return added, err
}

func (c *SubtreeWriter) print(out *Output, plan *subtree.Plan) error {
	if out.JSON {
		return out.PrintJSON(plan)
	}
	for _, note := range plan.Notes() {
		out.Notef("%s", note)
	}
	if !c.SkipRefused {
		for _, step := range plan.Written {
			out.Notef("written: %s %s", step.Do, step.Path)
		}
	}
	for _, refused := range plan.Refused {
		out.Notef("%s", refused)
	}
	if len(plan.Refused) > 0 && !c.SkipRefused {
		fmt.Fprintln(out.Stderr, SkipRefusedHint)
	}
	switch {
	case c.DryRun:
		lines := stepLines(plan)
		if plan.ID != "" {
			lines = append(lines, "plan: "+plan.ID)
		}
		return out.PrintList(append(lines, plan.Changes()+" to make"), nil)
	case c.Quiet, len(plan.Refused) > 0:
		return nil
	}
	return out.Print(plan.Changes()+" made", nil)
}

func stepLines(plan *subtree.Plan) []string {
	lines := make([]string, len(plan.Steps))
	for i, step := range plan.Steps {
		lines[i] = fmt.Sprintf("%-6s %s", step.Do, step.Path)
	}
	return lines
}
