package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/rollback"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/server/gcpacer"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
)

func diffCommand(env *cli.Env) *cobra.Command {
	var from, to int32
	var zxid int64
	var recursive, numbers, exitCode bool
	cmd := &cobra.Command{
		Use:   "diff PATH {OTHER | N M | --transaction ZXID}",
		Short: "Print the difference between two nodes, subtrees or versions, or the changes of a transaction",
		Long: "With two paths, read each at one instant, and print how OTHER differs from PATH: in nodes, data and kinds of nodes.\n" +
			"It leaves out ACLs and ephemeral nodes.\n\n" +
			"With N and M, compare those versions in the history of PATH. With --transaction, print what that transaction has done\n" +
			"to PATH and the nodes below it.\n\n" +
			"A difference changes the exit status only with --exit-code.",
		Example: "  grove diff -r /shop/staging /shop/prod\n  grove diff /shop/config/db 3 4\n  grove diff /shop/config --transaction 0x68a72033c9c06",
		Args:    cli.RangeArgs(1, 3),
	}
	profile, flags := addFromProfile(cmd), cmd.Flags()
	flags.BoolVarP(&recursive, "recursive", "r", false, "also compare all nodes below the two paths")
	flags.BoolVar(&numbers, "number", false, "take N and M from the column NUMBER of the history, and not from VERSION")
	flags.Int64Var(&zxid, "transaction", 0, "print the changes of the transaction with this `ZXID`, from 'grove history --recursive'")
	flags.BoolVar(&exitCode, "exit-code", false, "exit with status 1 if there is a difference, and with 2 after an error")
	cmd.PreRunE = func(_ *cobra.Command, args []string) (err error) {
		switch {
		case (len(args) == 1) != flags.Changed("transaction"), len(args) == 1 && zxid <= 1, numbers && len(args) != 3:
			err = errors.New("diff takes two paths, a path and two versions or numbers, or a path and --transaction ZXID")
		case len(args) == 2:
			if err = sdk.ValidatePath(args[1]); err != nil {
				err = fmt.Errorf("diff takes two paths, or a path and two versions: %w", err)
			}
		case recursive && len(args) == 3, *profile != "":
			err = errors.New("diff: --recursive and --from-profile need two paths")
		case len(args) == 3:
			if from, err = parseVersion(args[1]); err == nil {
				to, err = parseVersion(args[2])
			}
		}
		return err
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		differs := false
		err := withSource(cmd, env, *profile, args, func(source *client.Client) error {
			return env.Action(func(ctx context.Context, c *client.Client, args []string) (err error) {
				switch len(args) {
				case 1:
					differs, err = true, diffTransaction(ctx, env.Out, c, args[0], zxid)
				case 2:
					differs, err = diffTrees(ctx, env.Out, [2]*client.Client{cmp.Or(source, c), c}, args, recursive)
				default:
					differs, err = diffVersions(ctx, env.Out, c, args[0], from, to, numbers)
				}
				return err
			})(cmd, args)
		})
		switch {
		case exitCode && err != nil: // as diff(1) does
			return &cli.ExitError{Err: err, Status: cli.ExitUsage}
		case exitCode && differs:
			return &cli.ExitError{Err: cli.ErrPrinted}
		}
		return err
	}
	return cmd
}

func diffTransaction(ctx context.Context, out *cli.Output, c *client.Client, root string, zxid int64) error {
	changes, err := rollback.Show(ctx, c, root, zxid)
	if err != nil {
		return fmt.Errorf("diff %s: %w", root, err)
	}
	var lines []string
	for _, c := range changes {
		lines = append(lines, strings.TrimSuffix(fmt.Sprintf("%-6s %s\n%s", c.Do, c.Path, c.Diff), "\n"))
	}
	return out.PrintList(lines, map[string]any{"changes": changes})
}

func diffVersions(ctx context.Context, out *cli.Output, c *client.Client, path string, from, to int32, numbers bool) (differs bool, err error) {
	var compared history.Comparison
	if numbers {
		compared, err = history.CompareAt(ctx, c, path, int(from), int(to))
	} else {
		compared, err = history.Compare(ctx, c, path, from, to)
	}
	if err != nil {
		return false, adviseNumber(err)
	}
	if out.JSON {
		sides := changesJSON([]history.Change{compared.From, compared.To})
		return !compared.Equal, out.PrintJSON(map[string]any{
			"path": path, "from": sides[0], "to": sides[1], "equal": compared.Equal, "text": compared.Text, "diff": compared.Diff,
		})
	}
	return !compared.Equal, printComparison(out.Stdout, path, compared)
}

// diffTrees prints the differences between two subtrees. It fails after that if it has not seen all nodes of one instant.
func diffTrees(ctx context.Context, out *cli.Output, clients [2]*client.Client, roots []string, recursive bool) (differs bool, err error) {
	gcpacer.FollowData()
	first, err := dirimport.ReadTree(ctx, clients[0], roots[0], subtree.Extent{OnlyRoot: !recursive}, copyProgress(out))
	if err != nil {
		return false, err
	}
	second, err := dirimport.ReadTree(ctx, clients[1], roots[1], subtree.Extent{OnlyRoot: !recursive, Like: first}, copyProgress(out))
	if err != nil {
		return false, err
	}
	differences, ephemerals := dirimport.Compare(first, second)
	if ephemerals > 0 {
		out.Notef("note: ephemeral nodes that are left out: %d", ephemerals)
	}
	hasChildren := func(n *subtree.Live) bool { return n.Stat.NumChildren > 0 }
	if !recursive && slices.ContainsFunc(slices.Concat(first.Nodes, second.Nodes), hasChildren) {
		out.Notef("note: only --recursive compares the children")
	}
	differs, err = printDifferences(out, differences)
	return differs, cmp.Or(err, first.Doubt, second.Doubt)
}

func printDifferences(out *cli.Output, differences iter.Seq[dirimport.Difference]) (differs bool, err error) {
	if out.JSON {
		list := slices.AppendSeq([]dirimport.Difference{}, differences)
		return len(list) > 0, out.PrintJSON(map[string]any{"differences": list})
	}
	for d := range differences {
		head := fmt.Sprintf("differ: %s and %s", d.First, d.Second)
		if d.Second == "" {
			head = "only in the first: " + d.First
		} else if d.First == "" {
			head = "only in the second: " + d.Second
		}
		differs = true
		if err := out.PrintList([]string{strings.TrimSuffix(head+"\n"+d.Diff, "\n")}, nil); err != nil {
			return differs, err
		}
	}
	return differs, nil
}
