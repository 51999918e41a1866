package validator

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/sdk/client"
)

// Commands returns the command validator with its subcommands.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{withCompletions(env, validatorCommand(env))}
}

func validatorCommand(env *cli.Env) *cobra.Command {
	return refuseRepeats(cli.Parent(
		&cobra.Command{Use: "validator", Aliases: []string{"rule"}, Short: "Manage validators, which check writes, and the rules that apply them to paths (alias: rule)"},
		installCommand(env), upgradeCommand(env), rollbackCommand(env), modeCommand(env), removeCommand(env),
		applyCommand(env), exportCommand(env), listCommand(env), showCommand(env), statusCommand(env), denialsCommand(env),
		newCommand(env.Out), inspectCommand(env.Out), testCommand(env.Out), benchCommand(env.Out), scanCommand(env), replayCommand(env),
	))
}

func listCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "Print all rules, in the order in which they run",
		Args:  cli.RangeArgs(0, 0),
		RunE: env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := rules.ReadAll(ctx, c)
			if err != nil {
				return err
			}
			var names []string
			for _, r := range all {
				names = append(names, r.Name)
			}
			origins := describe(ctx, c, names...).Origins
			shown := []describedRule{}
			for _, r := range all {
				shown = append(shown, described(r.ForAuthor(), origins[r.Name]))
			}
			if env.Out.JSON {
				return env.Out.PrintJSON(shown)
			}
			return env.Out.PrintTable("NAME\tMODE\tON ERROR\tPATHS\tKINDS\tMODULE\tVERSION\tINSTALLED", func(row func(...any)) {
				for _, each := range shown {
					r := withDefaults(each.Named)
					row(r.Name, r.Mode, r.OnError, formatPaths(r), formatKinds(r.Kinds), validatorOf(r), each.version(), each.installation())
				}
			})
		}),
	}
}

func formatKinds(kinds []string) string {
	if len(kinds) == 0 {
		return "all"
	}
	return strings.Join(kinds, " ")
}

func removeCommand(env *cli.Env) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a rule, and its modules if no other rule uses them",
		Args:  cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			name, err := rules.FindToChange(ctx, c, args[0])
			if err == nil && dryRun {
				err = previewRemoval(ctx, env.Out, c, name)
			} else if err == nil {
				err = rules.Remove(ctx, c, name)
			}
			if err != nil {
				return fmt.Errorf("validator remove %s: %w", args[0], err)
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "change nothing: print the rule that would be removed")
	return cmd
}

func previewRemoval(ctx context.Context, out *cli.Output, c *client.Client, name string) error {
	before, _, err := c.Get(ctx, rules.Named{Name: name}.Path())
	if err != nil {
		return err
	}
	v := preview{Diff: difference(name, "new", before, nil), Scans: []*rehearse.Impact{}}
	return v.print(out)
}
