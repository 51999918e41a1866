package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/rollback"
	"github.com/grove-coordination/grove/cmd/internal/server/gcpacer"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
)

// subtreeRollback runs 'grove rollback --recursive'.
type subtreeRollback struct {
	point core.ChangedRequest
	since int64            // value of --if-unchanged-since
	write dirimport.Import // the options of the write

	allowNewReaders bool
	partial         bool
}

// rollbackJSON holds a recursive rollback as --json prints it.
type rollbackJSON struct {
	Plan         string              `json:"plan,omitempty"`
	To           int64               `json:"to"`
	Changes      []*dirimport.Change `json:"changes"`
	Spared       []string            `json:"spared,omitempty"`
	Applied      int                 `json:"applied"`
	Transactions int                 `json:"transactions"`
	Undo         string              `json:"undo,omitempty"`
}

func (s *subtreeRollback) run(ctx context.Context, cmd *cobra.Command, env *cli.Env, c *client.Client) error {
	gcpacer.FollowData()
	r, err := rollback.Prepare(ctx, c, s.point)
	if err == nil {
		err = s.checkWhole(env.Out, r)
	}
	if err == nil {
		err = r.Refusal(s.allowNewReaders, protection.AllowFlag)
	}
	if err == nil && s.since > 0 && len(r.Targets) > 0 {
		err = s.refuseLaterChanges(ctx, env.Out, c, r)
	}
	if later, ok := errors.AsType[rollback.LaterChangesError](err); ok {
		err = cmp.Or(printLaterChanges(ctx, env.Out, c, later), err)
	}
	if err != nil {
		return fmt.Errorf("rollback %s: %w; nothing is written", s.point.Path, err)
	}
	plan, err := r.Write(ctx, &s.write)
	if isUnreviewed(err) {
		return refuseUnreviewed(env.Out, "rollback "+s.point.Path, plan, err)
	} else if err != nil {
		plan.ID = ""
	}
	undo := findUndo(ctx, cmd, env, c, s.point.Path, plan)
	printErr := s.print(env.Out, r, plan, err == nil)
	fmt.Fprint(env.Out.Stderr, undo)
	return cmp.Or(explainWrite("rollback "+s.point.Path, plan, s.write.DryRun, err), printErr)
}

// checkWhole lists the changes that the rollback would leave out, and fails unless --partial accepts that.
func (s *subtreeRollback) checkWhole(out *cli.Output, r *rollback.Rollback) error {
	err := r.CheckWhole(s.partial)
	if err == nil {
		return nil
	}
	var lines []string
	for _, change := range r.LeftOut.Changes {
		lines = append(lines, fmt.Sprintf("left out: %s %s", change.Kind, change.Path))
	}
	return cmp.Or(out.PrintList(lines, map[string]any{"leftOut": r.LeftOut}), err)
}

// maxAuthors limits the later changes for which a refused rollback looks up who has made them.
const maxAuthors = 100

// refuseLaterChanges lists the nodes that have changed after --if-unchanged-since, and fails if there are any.
func (s *subtreeRollback) refuseLaterChanges(ctx context.Context, out *cli.Output, c *client.Client, r *rollback.Rollback) error {
	later, err := r.ChangedSince(ctx, s.since)
	if err != nil {
		return fmt.Errorf("cannot confirm that the subtree is unchanged since zxid %#x: %w", s.since, err)
	} else if len(later) == 0 {
		return nil
	}
	return cmp.Or(printLaterChanges(ctx, out, c, later), fmt.Errorf("the subtree has changed since zxid %#x; "+
		"undo the later changes first, or leave out --if-unchanged-since to revert them too", s.since))
}

// printLaterChanges lists nodes with their last changes.
func printLaterChanges(ctx context.Context, out *cli.Output, c *client.Client, later []string) error {
	var lines []string
	for i, path := range later {
		line := "later change: " + path
		if i < maxAuthors {
			changes, _ := history.ChangesBackTo(ctx, c, path, func(history.Change) bool { return true }) // the path alone is enough
			if len(changes) > 0 {
				last := changes[0]
				line += fmt.Sprintf(", %v at %s by %s in the transaction %s",
					last.Kind, cli.FormatTime(last.Time), cmp.Or(strings.Join(last.Who, " "), "-"), formatZxid(last.Zxid))
			}
		}
		lines = append(lines, line)
	}
	return out.PrintList(lines, map[string]any{"later": later})
}

// print lists the changes that are applied, or those of a dry run. It prints no data, because any node may hold a secret.
func (s *subtreeRollback) print(out *cli.Output, r *rollback.Rollback, plan *dirimport.Plan, succeeded bool) error {
	var lines, warnings, refusals []string
	count := make(map[string]int)
	for i, c := range plan.Changes {
		count[c.Do]++
		if s.write.DryRun || i < plan.Applied {
			lines = append(lines, fmt.Sprintf("%-6s %s", c.Do, c.Path))
		}
		if isRefused(c) {
			refusals = append(refusals, c.Refusal())
		}
		if c.Filled {
			warnings = append(warnings, c.Path+": a rule has added defaults to the earlier data")
		}
	}
	if plan.Untried > 0 {
		warnings = append(warnings, fmt.Sprint("changes that the server cannot judge before it has made others: ", plan.Untried))
	}
	if len(plan.LocalRules) > 0 {
		warnings = append(warnings, "this login may not make the change, so the dry run checked only the rules that it can read")
	}
	for _, warning := range slices.Concat(r.Exposed, r.Warnings, warnings, plan.Warnings) {
		out.Notef("warning: %s", warning)
	}
	if len(refusals) > 1 { // the error has the reason of a single refusal
		out.Notef("%s", strings.Join(refusals, "\n"))
	}
	summary := fmt.Sprintf("%d created, %d changed, %d deleted", count["create"], count["set"]+count["replace"], count["delete"])
	if plan.Transactions > 1 {
		summary += fmt.Sprintf(", in %d transactions", plan.Transactions)
	}
	switch {
	case succeeded && s.write.DryRun:
		lines = append(lines, "plan: "+plan.ID, "dry run: "+summary+"; no rule refuses the change")
	case succeeded && r.Until != 0:
		lines = append(lines, fmt.Sprintf("%s: reverted the transaction %s: %s", s.point.Path, formatZxid(r.Until), summary))
	case succeeded:
		lines = append(lines, fmt.Sprintf("%s: rolled back to zxid %s: %s", s.point.Path, formatZxid(r.To), summary))
	}
	return out.PrintList(lines, rollbackJSON{plan.ID, r.To, plan.Changes, r.Spared, plan.Applied, plan.Transactions, plan.Undo})
}
