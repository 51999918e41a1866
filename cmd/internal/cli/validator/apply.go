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
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// application holds the flags of 'grove validator apply'.
type application struct {
	impactFlags
	folder, space           string
	force, split, allowWeak bool
	exitCode                bool
}

const (
	spaceUsage     = "take the rules of the space `NAME` (default: those of no space, or of the one space that you own)"
	allowWeakUsage = "accept a rule that checks less than it seems to, without a warning"
)

// exitDiffers is the exit status of --exit-code for a difference. A script can tell it from a failure.
const exitDiffers = 3

// noScanLimit is the default time limit of apply --dry-run: scripts rely on a scan of all nodes, however long it takes.
const noScanLimit = 100 * 365 * 24 * time.Hour

func applyCommand(env *cli.Env) *cobra.Command {
	var a application
	cmd := &cobra.Command{
		Use:   "apply -f DIR",
		Short: "Make the installed rules match the files in a directory",
		Long: "Run the test cases in a directory. Then add, change and remove rules in one transaction, so that they equal the\n" +
			"directory's files NAME.rule.yaml. 'grove manual rules' explains the directory.",
		Args: cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.exitCode && !a.dryRun {
				return errors.New("validator apply: --exit-code needs --dry-run")
			}
			if a.dryRun && a.limit == 0 {
				a.limit = noScanLimit
			}
			env.Conn.RequestLimit = wire.HighestFrameLimit // the server knows its own limit
			err := a.run(cmd.Context(), env)
			if err != nil {
				err = fmt.Errorf("validator apply: %w", err)
			}
			return cli.Fail(err)
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&a.folder, "folder", "f", "", "`DIR` with the rules")
	flags.StringVar(&a.space, "space", "", spaceUsage)
	a.addFlags(flags)
	flags.Lookup("scan-timeout").Usage = "check the existing nodes for at most this `DURATION` (default 5s, or no limit with --dry-run)"
	flags.BoolVar(&a.exitCode, "exit-code", false, "for --dry-run: exit with status 3 if the installed rules differ from the directory")
	flags.BoolVar(&a.force, "force", false, "accept a directory that has none of the installed rules")
	flags.BoolVar(&a.split, "split", false, "use several transactions if the change is too large for one")
	flags.BoolVar(&a.allowWeak, "allow-weak", false, allowWeakUsage)
	if err := cmd.MarkFlagRequired("folder"); err != nil {
		panic(err)
	}
	return cmd
}

func (a *application) run(ctx context.Context, env *cli.Env) error {
	folder, err := readFolder(ctx, a.folder, a.allowWeak)
	if err != nil {
		return err
	}
	if len(folder) == 0 && !a.force {
		return fmt.Errorf("%s: %w; --force removes all rules", a.folder, errNoRules)
	}
	ctx, cancel := timeout.With(ctx, env.Conn.Timeout)
	defer cancel()
	return env.WithClient(ctx, func(c *client.Client) error {
		p, err := a.plan(ctx, c, folder)
		if err != nil {
			return err
		}
		around, err := rehearse.Surroundings(ctx, c, p.From.Space)
		if err != nil {
			return err
		}
		isNew := func(r *fileRule) bool { return p.Written(r.Name) != nil }
		result := outcome{Plan: p, DryRun: a.dryRun}
		if result.Cases, err = testFolder(ctx, env.Out, around, folder, isNew, a.allowWeak); err != nil {
			return err
		}
		noteOthers(env.Out, p.From)
		a.warn(env.Out, p)
		switch {
		case a.dryRun:
			result.Preview = &preview{planDifference(p), a.surveyAll(ctx, env, c, around, p, folder)}
		case !p.IsEmpty():
			err = a.commit(ctx, env, c, p)
		}
		if err != nil {
			return err
		}
		if !a.allowWeak {
			warnOfFormats(ctx, env.Out, c, folder, isNew)
		}
		if err := env.Out.PrintList(result.lines(), result); err != nil {
			return err
		}
		if !a.dryRun {
			warnOfImpact(env.Out, a.surveyAll(ctx, env, c, around, p, folder)...)
			return awaitModules(ctx, env.Out, c, moduleRules(p.From.Space, folder)...)
		}
		if result.Preview.err() == nil && a.exitCode && !p.IsEmpty() {
			return &cli.ExitError{Err: fmt.Errorf("the installed rules differ from %s", a.folder), Status: exitDiffers}
		}
		return result.Preview.err()
	})
}

func (a *application) plan(ctx context.Context, c *client.Client, folder []*fileRule) (*rules.Plan, error) {
	var patterns []string
	for _, r := range folder {
		patterns = append(patterns, r.Paths...)
	}
	space, err := chooseSpace(ctx, c, a.space, patterns...)
	if err != nil {
		return nil, err
	}
	from, err := rules.ReadInstalled(ctx, c, space)
	if err != nil {
		return nil, err
	}
	wanted := make([]rules.Wanted, len(folder))
	for i, r := range folder {
		choosesNoReads := r.keys["reads"] != nil && r.HasOldDefaultReads() && describe(ctx, c).Level.Has(feature.Declarations)
		if !from.KeepMeaning(&r.Named, r.keys) || choosesNoReads {
			if err := spellOut(ctx, c, &r.Rule, r.Code); err != nil {
				return nil, fmt.Errorf("%s: %w", r.file, err)
			}
			from.KeepMeaning(&r.Named, r.keys)
		}
		if err := from.KeepReads(ctx, c, &r.Named); err != nil {
			return nil, fmt.Errorf("%s: %w", r.file, err)
		}
		wanted[i] = r.Wanted
	}
	p, err := rules.NewPlan(from, wanted)
	if err == nil && p.RemovesAll() && !a.force {
		return nil, fmt.Errorf("%s has none of the installed rules (%.200s): check the directory and --space, or add --force to remove them",
			a.folder, strings.Join(p.Removed, ", "))
	}
	return p, err
}

// warn prints what the size of the rules will cost the user.
func (a *application) warn(out *cli.Output, p *rules.Plan) {
	for _, name := range p.Changed {
		if !p.KeepsPast(name) {
			fmt.Fprintf(out.Stderr, "warning: the rule %s cannot be rolled back afterwards: its node has no room for both versions\n", name)
		}
	}
	if size := p.Size(slices.Concat(p.Added, p.Changed)); size > rules.UsualRequest && a.dryRun && !a.split {
		fmt.Fprintf(out.Stderr, "warning: the change has %d bytes: it needs --split, or more than the default of zookeeper.max_frame\n", size)
	}
}

func (a *application) commit(ctx context.Context, env *cli.Env, c *client.Client, p *rules.Plan) error {
	defer noteSlowWrite(env.Out)()
	err := p.Apply(ctx, c, a.split)
	if err != nil || p.From.Space != "" { // roles protect the rules of a space, and no ACL
		return err
	}
	paths := []string{admit.RulesRoot}
	for _, name := range slices.Concat(p.Added, p.Changed) {
		paths = append(paths, p.From.Path(name))
	}
	return cli.WarnIfOpen(ctx, env.Out, c, paths...)
}

// moduleRules returns the full names of the rules that have a module. Unchanged ones count too, so that a repeated apply
// does not succeed while a member is still not ready.
func moduleRules(space string, folder []*fileRule) (names []string) {
	for _, r := range folder {
		if r.Code != nil {
			names = append(names, space+r.Name)
		}
	}
	return names
}

// outcome holds what apply prints.
type outcome struct {
	*rules.Plan
	Cases   int      `json:"cases"`
	DryRun  bool     `json:"dry_run"`
	Preview *preview `json:"preview,omitempty"`
}

func (o outcome) lines() (lines []string) {
	if o.Cases > 0 {
		lines = append(lines, fmt.Sprintf("%d cases as expected", o.Cases))
	}
	lines = append(lines, o.Plan.Lines()...)
	summary := "%d added, %d changed, %d removed, %d unchanged"
	if o.DryRun {
		lines, summary = append(lines, o.Preview.lines()...), "dry run: %d to add, %d to change, %d to remove, %d unchanged"
	}
	return append(lines, fmt.Sprintf(summary, len(o.Added), len(o.Changed), len(o.Removed), len(o.Unchanged)))
}

// chooseSpace returns the prefix of a command's rules: that of --space, or the one that rules.FullName chooses.
func chooseSpace(ctx context.Context, c *client.Client, flag string, patterns ...string) (string, error) {
	if flag == "" {
		return rules.FullName(ctx, c, "", patterns...)
	}
	if _, err := parse.Name(flag); err != nil {
		return "", cli.UsageError(fmt.Errorf("--space: %w", err))
	}
	return flag + admit.SpaceMark, nil
}

// noteOthers tells the user that the command leaves some rules out.
func noteOthers(out *cli.Output, in *rules.Installed) {
	if in.Space == "" && in.Others > 0 {
		fmt.Fprintf(out.Stderr, "note: the %d rules of spaces are left out: each space has its own directory, with --space NAME\n", in.Others)
	}
}
