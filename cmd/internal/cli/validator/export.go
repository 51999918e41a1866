package validator

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rulefolder"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk/client"
)

func exportCommand(env *cli.Env) *cobra.Command {
	var space string
	cmd := &cobra.Command{
		Use:   "export DIR",
		Short: "Write the installed rules into a new directory, for apply",
		Args:  cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			if err := export(ctx, env.Out, c, space, args[0]); err != nil {
				return fmt.Errorf("validator export %s: %w", args[0], err)
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&space, "space", "", spaceUsage)
	return cmd
}

func export(ctx context.Context, out *cli.Output, c *client.Client, space, folder string) error {
	space, err := chooseSpace(ctx, c, space)
	if err != nil {
		return err
	}
	defer timeout.Pause(ctx)()
	in, err := rules.ReadInstalled(ctx, c, space)
	if err != nil {
		return err
	}
	all := map[string][]byte{}
	for _, name := range in.Names() {
		files, err := exportRule(ctx, out, c, space, name, in.Data(name))
		if err != nil {
			return fmt.Errorf("rule %s: %w", space+name, err)
		}
		maps.Copy(all, files)
	}
	if err := rulefolder.Write(folder, all); err != nil {
		return err
	}
	noteOthers(out, in)
	return out.Print(fmt.Sprintf("%d rules exported", len(in.Names())), map[string][]string{"exported": append([]string{}, in.Names()...)})
}

// exportRule returns the files of a rule by their names.
func exportRule(ctx context.Context, out *cli.Output, c *client.Client, space, name string, data []byte) (_ map[string][]byte, err error) {
	if _, err := parse.Name(name); err != nil {
		return nil, fmt.Errorf("%w: install the rule under another name", err)
	}
	var r rules.Named
	if err := json.Unmarshal(data, &r); err != nil {
		return nil, err
	}
	var code []byte
	if r.Module != "" {
		if err := timeout.Step(ctx, func(ctx context.Context) error {
			code, err = rules.Download(ctx, c, space, r.Module)
			return err
		}); err != nil {
			return nil, err
		}
	}
	if outdated := r.Outdated(admit.UsualKeyRoot); outdated != "" {
		fmt.Fprintf(out.Stderr, "warning: the rule %s is outdated: it %s. A new rule from its file works differently\n", space+name, outdated)
	}
	return rulefolder.Render(name, data, code)
}
