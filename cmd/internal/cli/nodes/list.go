package nodes

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk/client"
)

func lsCommand(env *cli.Env) *cobra.Command {
	var recursive, withStat bool
	cmd := &cobra.Command{
		Use:   "ls PATH",
		Short: "Print the names of a node's children, sorted",
		Long: "Print the names of a node's children, sorted. With --recursive, print the paths of the node and of all below it.\n" +
			"Below a node that you may not list, the command prints only what your roles name, and then exits with status 1.",
		Args: cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			nodes := &cli.PrivateNodes{Reader: cli.NodeReader{Client: c, Timeout: env.Conn.Timeout}}
			if recursive {
				return listTree(ctx, env.Out, nodes, args[0])
			}
			return listChildren(ctx, env.Out, nodes, args[0], withStat)
		}),
	}
	cmd.Flags().BoolVarP(&recursive, "recursive", "R", false, "print the node and everything below it, as paths")
	statFlag(cmd, &withStat)
	return cmd
}

// listTree prints the paths that the user can find from root down.
func listTree(ctx context.Context, out *cli.Output, nodes *cli.PrivateNodes, root string) error {
	paths, err := subtree.ListTree(ctx, nodes, root)
	if err != nil {
		return err
	}
	refusal := nodes.Err(ctx, root)
	if refusal != nil && len(paths) == 1 {
		return refusal
	}
	err = out.PrintList(paths, struct {
		Path  string   `json:"path"`
		Paths []string `json:"paths"`
	}{root, paths})
	return cmp.Or(err, refusal)
}

// listChildren prints the names of the children that the user can find.
func listChildren(ctx context.Context, out *cli.Output, nodes *cli.PrivateNodes, path string, withStat bool) error {
	names, stat, err := nodes.Children(ctx, path)
	if err != nil {
		return err
	}
	refusal := nodes.Err(ctx, path)
	if refusal != nil && len(names) == 0 {
		return refusal
	}
	slices.Sort(names)
	listed := struct {
		Path     string    `json:"path"`
		Children []string  `json:"children"`
		Stat     *statJSON `json:"stat,omitempty"`
	}{Path: path, Children: append([]string{}, names...)}
	if withStat && refusal == nil {
		listed.Stat = new(statJSON(stat))
	}
	err = out.PrintList(names, listed)
	if err != nil || refusal != nil || !withStat || out.JSON {
		return cmp.Or(err, refusal)
	}
	return printStat(out.Stdout, stat)
}
