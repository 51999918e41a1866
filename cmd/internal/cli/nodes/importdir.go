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
	"github.com/grove-coordination/grove/cmd/internal/data/filesync"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const importDirHelp = `With DIR and PATH, store each file of the directory in a node below PATH, byte for byte, in one transaction. The command
skips unchanged files and .git, and follows symbolic links that stay inside DIR. If a rule refuses a file, nothing is
written. --dry-run prints a diff, and exits with status 1 if a rule would refuse a file. The diff leaves out deleted
nodes, and files that are not world-readable here or by --host-mode. A dry run also prints the ID of its plan. With
--plan ID, the command writes exactly that plan, or nothing.

Under a history, the command writes nothing if it would undo a change that a user has made by hand since an earlier
import. It names the change, and so does a dry run. Make that change in the files too, or undo it with --overwrite.

Nodes have no mode, and 'grove watch' writes files that every user may read unless it has --mode. So the command refuses
private files, and warns of executable files, until --host-mode names their mode on the hosts. That flag changes no host.`

// flagsOfOneForm lists the flags of 'grove import' that only one form has, by the number of its arguments.
var flagsOfOneForm = []struct {
	name   string
	args   int
	reason string
}{
	{"exclude", 2, "its patterns name the files of a directory; remove the nodes from FILE instead"},
	{"host-mode", 2, "the nodes of FILE have ACLs, and no modes"},
	{"acl", 1, "the nodes of a directory get the ACL of their parent; give PATH an ACL with 'grove create --acl' or 'grove setacl'"},
	{"allow-new-readers", 1, "a directory records no earlier readers, so the command checks none"},
}

// checkImportForm refuses the flags and arguments that belong to the other form of 'grove import'.
func checkImportForm(cmd *cobra.Command, args []string) error {
	if cmd.Flags().Changed("plan") && cmd.Flags().Changed("skip-refused") {
		return errors.New("import: --plan writes a whole plan or nothing, so it cannot be used with --skip-refused")
	}
	forms := map[int]string{1: "FILE", 2: "DIR PATH"}
	for _, flag := range flagsOfOneForm {
		if flag.args != len(args) && cmd.Flags().Changed(flag.name) {
			return fmt.Errorf("import: --%s is only for 'grove import %s': %s", flag.name, forms[flag.args], flag.reason)
		}
	}
	return nil
}

// importDir runs 'grove import DIR PATH'. It reads the files before it connects.
func importDir(cmd *cobra.Command, env *cli.Env, hosts *hostWait, dir string, exclude, hostModes []string, im *dirimport.Import) (err error) {
	var onHosts filesync.Modes
	for _, rule := range hostModes {
		if err := onHosts.Add(rule); err != nil {
			return cli.UsageError(fmt.Errorf("import: --host-mode %q: %w", rule, err))
		}
	}
	if err := hosts.check(cmd, im.Root); err != nil {
		return err
	}
	if im.Source, err = readSource(cmd.Context(), dir, exclude, im); err != nil {
		return cli.Fail(fmt.Errorf("import: %w", err))
	}
	im.Source.DeclareModes(&onHosts)
	warnings, private := im.Source.CheckModes(&onHosts)
	for _, warning := range warnings {
		env.Out.Notef("warning: %s", warning)
	}
	if private == nil || im.DryRun { // a dry run prints its changes, and then fails as the import would
		err = runImport(cmd, env, hosts, im)
	}
	if err == nil && private != nil {
		return cli.Fail(fmt.Errorf("import: %w; nothing is written", private))
	}
	return err
}

// runImport connects, runs the import of a directory or a subtree, prints the result, and waits for the hosts.
func runImport(cmd *cobra.Command, env *cli.Env, hosts *hostWait, im *dirimport.Import) error {
	name := cmd.Name()
	env.Conn.RewordWarnings(im.Reason)
	env.Conn.RequestLimit = wire.HighestFrameLimit // the server knows its own limit
	return env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
		if err := hosts.begin(ctx, c); err != nil {
			return fmt.Errorf("%s: %w; nothing is written", name, err)
		}
		im.Client = c
		plan, err := im.Run(ctx)
		if plan == nil {
			return fmt.Errorf("%s: %w; nothing is written", name, err)
		}
		if isUnreviewed(err) {
			return refuseUnreviewed(env.Out, name, plan, err)
		}
		undo := ""
		if im.Copy == nil || !im.Copy.Move {
			undo = findUndo(ctx, cmd, env, c, im.Root, plan)
		} else if plan.Applied > 0 {
			undo = findMoveBack(ctx, cmd, env, c, im.Copy.From, im.Root, plan)
		}
		printErr := printImport(env.Out, plan, im.DryRun, err == nil)
		fmt.Fprint(env.Out.Stderr, undo)
		if im.Copy == nil && !im.SkipRefused && slices.ContainsFunc(plan.Changes, isRefused) {
			fmt.Fprintln(env.Out.Stderr, cli.SkipRefusedHint)
		}
		if err == nil && !im.DryRun {
			if err := hosts.finish(ctx, plan.Zxid); err != nil {
				return fmt.Errorf("%s: the change is written, but %w", name, err)
			}
		}
		return cmp.Or(explainWrite(name, plan, im.DryRun, err), printErr)
	})(cmd, nil)
}

func isRefused(c *dirimport.Change) bool { return c.Rule != "" }

func isUnreviewed(err error) bool {
	_, changed := errors.AsType[*subtree.PlanChangedError](err)
	return changed
}

// refuseUnreviewed lists the changes of a plan that is not the reviewed plan. It prints no data, because the dry run may
// have had --names-only.
func refuseUnreviewed(out *cli.Output, command string, plan *dirimport.Plan, err error) error {
	lines := []string{"the plan is now: " + plan.Summary()}
	for _, c := range plan.Changes {
		lines = append(lines, fmt.Sprintf("%-6s %s", c.Do, c.Path))
	}
	return cmp.Or(out.PrintList(lines, plan), fmt.Errorf("%s: %w; nothing is written, so review a new dry run", command, err))
}

func readSource(ctx context.Context, dir string, exclude []string, im *dirimport.Import) (*dirimport.Source, error) {
	if err := dirimport.CheckRoot(im.Root); err != nil {
		return nil, err
	}
	source, err := cli.UntilInterrupt(ctx, func() (*dirimport.Source, error) { return dirimport.Read(dir, exclude...) })
	if err == nil && im.Delete && !source.HasFiles() {
		err = fmt.Errorf("%s has no files to import, or only placeholders such as .gitkeep, and --delete refuses an empty source; "+
			"'grove delete --recursive' deletes a subtree", dir)
	}
	return source, err
}

// explainWrite adds to an error what the command has written.
func explainWrite(command string, plan *dirimport.Plan, dryRun bool, err error) error {
	outcome, status := "nothing is written", cli.ExitFailed // an unanswered trial has written nothing
	switch {
	case err == nil:
		return nil
	case errors.Is(err, client.ErrUnknownOutcome):
		outcome, status = "a transaction got no answer, and may have been applied; run the command again", cli.ExitUnknown
	case plan.Applied > 0 && slices.ContainsFunc(plan.Changes, isRefused):
		outcome = fmt.Sprintf("%d of %d changes are applied", plan.Applied, len(plan.Changes))
	case plan.Applied > 0:
		outcome = fmt.Sprintf("%d of %d changes are applied; run the command again for the rest", plan.Applied, len(plan.Changes))
	case dryRun && errors.Is(err, sdk.CodeNoAuth):
		outcome = "a dry run needs a login that may either make the change or read its rules"
	}
	return &cli.ExitError{Err: fmt.Errorf("%s: %w; %s", command, err, outcome), Status: status}
}

// printImport prints the changes that are applied, or those of a dry run with their diffs.
func printImport(out *cli.Output, plan *dirimport.Plan, dryRun, succeeded bool) error {
	var lines, refusals []string
	for i, c := range plan.Changes {
		if dryRun || i < plan.Applied {
			lines = append(lines, strings.TrimSuffix(fmt.Sprintf("%-6s %s\n%s", c.Do, c.Path, c.Diff), "\n"))
		}
		if isRefused(c) {
			refusals = append(refusals, c.Refusal())
		}
		if c.Filled {
			out.Notef("warning: %s: a rule has added defaults, so the node differs and each import writes it again", c.Name())
		}
	}
	for _, c := range plan.Conflicts {
		if c.Overwrite {
			lines = append(lines, "overwrite: "+c.String())
		} else {
			lines = append(lines, "conflict: "+c.String())
		}
	}
	if left := plan.LeftOut; left.Files > 0 {
		lines = append(lines, fmt.Sprintf("diffs left out for their size: %d, with %d bytes before and %d bytes after", left.Files, left.Before, left.After))
	}
	summary := plan.Summary()
	if len(plan.Spared) > 0 {
		summary += fmt.Sprintf(", %d ephemeral kept", len(plan.Spared))
	}
	if len(plan.Excluded) > 0 {
		summary += fmt.Sprintf(", %d excluded kept", len(plan.Excluded))
	}
	if plan.Transactions > 1 {
		summary += fmt.Sprintf(", in %d transactions", plan.Transactions)
	}
	if dryRun {
		summary = "dry run: " + summary + "; no rule refuses the change"
	}
	if dryRun && plan.Untried > 0 {
		fmt.Fprintf(out.Stderr, "warning: changes that the server cannot judge before it has made others: %d\n", plan.Untried)
	}
	if len(plan.LocalRules) > 0 {
		fmt.Fprintf(out.Stderr, "warning: this login may not make the change, so the dry run checked only the rules that it can read: %s\n",
			strings.Join(plan.LocalRules, ", "))
	}
	for _, warning := range plan.Warnings {
		out.Notef("%s", warning)
	}
	for _, notice := range plan.Notices {
		out.Notef("warning: %s", notice)
	}
	if succeeded && dryRun {
		lines = append(lines, "plan: "+plan.ID)
	}
	if succeeded {
		lines = append(lines, summary)
	} else {
		plan.ID = ""
	}
	err := out.PrintList(lines, plan)
	if len(refusals) > 1 { // the error has the reason of a single refusal
		out.Notef("%s", strings.Join(refusals, "\n"))
	}
	return err
}
