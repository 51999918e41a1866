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
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
)

func diffCommand(env *cli.Env) *cobra.Command {
	var from, to int32
	var recursive bool
	cmd := &cobra.Command{
		Use:   "diff PATH {OTHER | N M}",
		Short: "Print the difference between two nodes or subtrees, or two versions of a node's data",
		Long: "With two paths, read each at one instant, and print how OTHER differs from PATH: in nodes, data and kinds of nodes.\n" +
			"It leaves out ACLs and ephemeral nodes. A difference does not change the exit status.\n\n" +
			"With N and M, compare those versions in the history of PATH.",
		Example: "  grove diff -r /shop/staging /shop/prod\n  grove diff /shop/config/db 3 4",
		Args:    cli.RangeArgs(2, 3),
	}
	profile := addFromProfile(cmd)
	cmd.Flags().BoolVarP(&recursive, "recursive", "r", false, "also compare all nodes below the two paths")
	cmd.PreRunE = func(_ *cobra.Command, args []string) (err error) {
		if len(args) == 2 {
			if err = sdk.ValidatePath(args[1]); err != nil {
				err = fmt.Errorf("diff takes two paths, or a path and two versions: %w", err)
			}
		} else if recursive || *profile != "" {
			err = errors.New("diff: --recursive and --from-profile need two paths")
		} else if from, err = parseVersion(args[1]); err == nil {
			to, err = parseVersion(args[2])
		}
		return err
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return withSource(cmd, env, *profile, args, func(source *client.Client) error {
			return env.Action(func(ctx context.Context, c *client.Client, args []string) error {
				if len(args) == 2 {
					return diffTrees(ctx, env.Out, [2]*client.Client{cmp.Or(source, c), c}, args, recursive)
				}
				compared, err := history.Compare(ctx, c, args[0], from, to)
				if err != nil {
					return err
				}
				return printComparison(env.Out.Stdout, args[0], compared)
			})(cmd, args)
		})
	}
	return cmd
}

// diffTrees prints the differences between two subtrees. It fails after that if it has not seen all nodes of one instant.
func diffTrees(ctx context.Context, out *cli.Output, clients [2]*client.Client, roots []string, recursive bool) error {
	first, err := dirimport.ReadTree(ctx, clients[0], roots[0], recursive, copyProgress(out))
	if err != nil {
		return err
	}
	second, err := dirimport.ReadTree(ctx, clients[1], roots[1], recursive, copyProgress(out))
	if err != nil {
		return err
	}
	differences, ephemerals := dirimport.Compare(first, second)
	var lines []string
	for _, d := range differences {
		head := fmt.Sprintf("differ: %s and %s", d.First, d.Second)
		if d.Second == "" {
			head = "only in the first: " + d.First
		} else if d.First == "" {
			head = "only in the second: " + d.Second
		}
		lines = append(lines, strings.TrimSuffix(head+"\n"+d.Diff, "\n"))
	}
	if ephemerals > 0 {
		out.Notef("note: ephemeral nodes that are left out: %d", ephemerals)
	}
	hasChildren := func(n *subtree.Live) bool { return n.Stat.NumChildren > 0 }
	if !recursive && slices.ContainsFunc(slices.Concat(first.Nodes, second.Nodes), hasChildren) {
		out.Notef("note: only --recursive compares the children")
	}
	return cmp.Or(out.PrintList(lines, map[string]any{"differences": differences}), first.Doubt, second.Doubt)
}
