package validator

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// withCompletions lets a shell complete the rules, modes and spaces in the commands below parent, and returns parent.
func withCompletions(env *cli.Env, parent *cobra.Command) *cobra.Command {
	rule := env.CompleteNames(ruleNames)
	for _, cmd := range parent.Commands() {
		switch cmd.Name() {
		case "remove", "rollback", "show", "status", "upgrade":
			cmd.ValidArgsFunction = cli.CompleteEach(rule)
		case "mode":
			modes := []string{string(admit.Enforce), string(admit.Warn), string(admit.Audit), string(admit.Off)}
			cmd.ValidArgsFunction = cli.CompleteEach(rule, cobra.FixedCompletions(modes, cobra.ShellCompDirectiveNoFileComp))
		case "scan":
			cmd.ValidArgsFunction = cli.CompleteEach(orFile(rule), env.CompletePath)
		case "replay":
			cmd.ValidArgsFunction = cli.CompleteEach(orFile(rule))
		}
		if cmd.Flags().Lookup("space") != nil {
			cobra.CheckErr(cmd.RegisterFlagCompletionFunc("space", env.CompleteNames(spaceNames)))
		}
	}
	return parent
}

// orFile lets the shell complete a file if complete offers nothing.
func orFile(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		found, _ := complete(cmd, args, typed)
		return found, cobra.ShellCompDirectiveDefault
	}
}

// ruleNames returns the rules that the user may list. The owner of one space also gets its rules without the space, as it
// may type them.
func ruleNames(ctx context.Context, c *client.Client, _ []string) []string {
	names, _, _ := c.Children(ctx, admit.RulesRoot) // a shell shows no error
	prefix, _ := rules.FullName(ctx, c, "")
	for _, name := range names {
		if short, own := strings.CutPrefix(name, prefix); own && prefix != "" {
			names = append(names, short)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func spaceNames(ctx context.Context, c *client.Client, _ []string) (names []string) {
	reply, _ := access.Do(ctx, c, access.Request{Do: access.ListSpaces}) // a shell shows no error
	for _, space := range reply.Spaces {
		names = append(names, space.Name)
	}
	return names
}
