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

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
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
	cmd.Flags().BoolVar(allowed, "allow-new-readers", false, form+"write the data even if users can then read or change it who could not before")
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

// SubtreeWriter runs the import of an export file or a backup for a command, and prints the outcome.
type SubtreeWriter struct {
	*dirimport.Import // with a Restore

	Quiet    bool // a real run prints nothing unless --json is given
	PrintsID bool // a dry run prints the ID of its plan

	IfClearText error          // if set, Run returns it unless the cluster confirms that it encrypts its data
	Spaces      []access.Space // of the original, which Run adds where it can

	// If set, Run calls Before with the new session, and After with the zxid at which the cluster has all nodes.
	Before func(ctx context.Context, session *client.Client) error
	After  func(ctx context.Context, written int64) error
}

// Run opens a session, and writes or tries the nodes. It returns an error unless the subtree is, or would be, equal to its
// source.
func (w *SubtreeWriter) Run(ctx context.Context, env *Env) error {
	env.Conn.RewordWarnings(w.Reason)
	env.Conn.RequestLimit = wire.HighestFrameLimit // the server knows its own limit
	config, err := env.Conn.ClientConfig()
	if err != nil {
		return err
	}
	w.Restore.Logins = config.Auth
	if !signal.Ignored(syscall.SIGHUP) { // the ACLs must be closed when the terminal is
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	ctx, cancel := timeout.With(ctx, env.Conn.Timeout)
	defer cancel()
	return env.WithClient(ctx, func(session *client.Client) error {
		if w.Before != nil {
			if err := w.Before(ctx, session); err != nil {
				return fmt.Errorf("%w; nothing is written", err)
			}
		}
		w.Client = session
		written, err := w.write(ctx, env.Out, session)
		if err != nil || w.DryRun || w.After == nil {
			return err
		}
		if err := w.After(ctx, written); err != nil {
			return fmt.Errorf("the change is written, but %w", err)
		}
		return nil
	})
}

// write returns the zxid at which the cluster has all nodes.
func (w *SubtreeWriter) write(ctx context.Context, out *Output, session *client.Client) (int64, error) {
	defer timeout.Pause(ctx)()
	if err := w.restoreProtection(ctx, out, session); err != nil {
		return 0, err
	}
	plan, err := w.Import.Run(ctx)
	if plan == nil {
		return 0, err
	}
	report := newRestoreReport(plan, err)
	if _, changed := errors.AsType[*subtree.PlanChangedError](err); changed {
		return 0, errors.Join(fmt.Errorf("%w; nothing is written", err), out.PrintList(report.stepLines(), report))
	}
	if _, exposed := errors.AsType[protection.NewReadersError](err); exposed {
		return 0, fmt.Errorf("%w; no data is written", err)
	}
	for _, warning := range plan.Unprotected {
		out.Notef("warning: %s", warning)
	}
	if err != nil && !w.DryRun && len(report.Refused)+len(report.Conflicts) == 0 {
		return 0, err
	}
	report.Ephemerals = w.Restore.Ephemerals
	if err == nil && w.DryRun && w.PrintsID {
		report.ID = plan.ID
	}
	return plan.Zxid, cmp.Or(w.print(out, report), err, plan.Incomplete())
}

// restoreProtection checks the encryption of the cluster, adds the spaces of the original where it can, and names them.
func (w *SubtreeWriter) restoreProtection(ctx context.Context, out *Output, session *client.Client) error {
	if w.IfClearText == nil && len(w.Spaces) == 0 {
		return nil
	}
	cluster, err := subtree.Open(ctx, session, nil)
	if err != nil {
		return err
	}
	if !cluster.TellsKinds() { // ZooKeeper must get no reconfig
		return w.IfClearText
	}
	if w.IfClearText != nil {
		if encrypts, err := protection.Encrypts(ctx, session); !encrypts {
			return cmp.Or(err, w.IfClearText)
		}
	}
	r := w.Restore
	r.AddedSpaces, err = protection.RestoreSpaces(ctx, session, w.Spaces, r.Nodes, true)
	verb := "would be"
	if err == nil && len(r.AddedSpaces) > 0 && !w.DryRun {
		if err := w.checkBeforeSpaces(ctx); err != nil {
			return err
		}
		verb = "is"
		r.AddedSpaces, err = protection.RestoreSpaces(ctx, session, w.Spaces, r.Nodes, false)
	}
	for _, space := range r.AddedSpaces {
		fmt.Fprintf(out.Stderr, "the space %s at %s %s added again, without its roles and users; 'grove user grant USER %s' gives it an owner\n",
			space.Name, space.Path, verb, access.OwnerRole(space.Name))
	}
	return err
}

// checkBeforeSpaces refuses a restore that needs --split. A second run would find the spaces, and leave the nodes above
// them without their data and ACLs.
func (w *SubtreeWriter) checkBeforeSpaces(ctx context.Context) error {
	if w.Split || w.SkipRefused {
		return nil
	}
	_, err := (&dirimport.Import{Client: w.Client, Restore: w.Restore, Delete: w.Delete, DryRun: true}).Run(ctx)
	if errors.Is(err, batching.ErrTooLarge) {
		return fmt.Errorf("%w; nothing is written", errors.Unwrap(err))
	}
	return nil
}

func (w *SubtreeWriter) print(out *Output, report *restoreReport) error {
	if out.JSON {
		return out.PrintJSON(report)
	}
	for _, note := range report.notes() {
		out.Notef("%s", note)
	}
	if !w.SkipRefused {
		for _, step := range report.Written {
			out.Notef("written: %s %s", step.Do, step.Path)
		}
	}
	for _, refused := range report.Refused {
		out.Notef("%s: refused by %s: %s", refused.Path, refused.Rule, strings.TrimPrefix(refused.Reason, refused.Path+": "))
	}
	if len(report.Refused) > 0 && !w.SkipRefused {
		fmt.Fprintln(out.Stderr, SkipRefusedHint)
	}
	changes := counted(len(report.Steps), "change")
	switch {
	case w.DryRun:
		lines := report.stepLines()
		if report.ID != "" {
			lines = append(lines, "plan: "+report.ID)
		}
		return out.PrintList(append(lines, changes+" to make"), nil)
	case w.Quiet, len(report.Refused) > 0:
		return nil
	}
	return out.Print(changes+" made", nil)
}
