package nodes

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
	"github.com/grove-coordination/grove/sdk/shared/wire"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

func rollbackCommand(env *cli.Env) *cobra.Command {
	var to string
	var version int32
	var number int
	var revert int64
	var recursive bool
	var tree subtreeRollback
	cmd := &cobra.Command{
		Use:   "rollback PATH {--to {N | ZXID | TIME} | --number N | --revert ZXID}",
		Short: "Restore an earlier version of a node or a subtree, or revert one transaction",
		Long: "Write the data of version N to the node again, as a new version, and leave its children alone. A deleted node is\n" +
			"created again. 'grove history PATH' lists the versions. If it has a version twice, choose the row with --number.\n\n" +
			"With --recursive, return the whole subtree to its state at a zxid or a time, in one transaction. The command restores\n" +
			"changed and deleted nodes, and deletes added nodes. It refuses if the history lacks the earlier state of any node.\n\n" +
			"With --revert, undo what one transaction has done in the subtree, and keep the later changes of other nodes. The command\n" +
			"refuses if one of the transaction's nodes has changed since. 'grove history --recursive PATH' lists the transactions.\n" +
			"With --to as well, it also undoes the transactions between that point and ZXID.\n\n" +
			"Without --partial, a revert refuses if the transaction has also changed nodes outside PATH, and a rollback refuses to\n" +
			"delete nodes that may have been moved into PATH.\n\n" +
			"If another client changes a node at the same time, the command fails and changes nothing. It refuses if a node now has\n" +
			"readers that could not read the earlier data.",
		Example: "  grove rollback /shop/config/db --to 3\n  grove rollback /shop/config --revert 0x68a72033c9c06\n" +
			"  grove rollback /shop/config --recursive --to 2026-01-31T12:00:00Z --dry-run",
		Args: cli.RangeArgs(1, 1),
		PreRunE: func(cmd *cobra.Command, args []string) (err error) {
			given := cmd.Flags().Changed
			recursive, version = recursive || given("revert"), sdk.AnyVersion
			switch {
			case !given("to") && !given("number") && !given("revert"):
				err = errors.New("rollback needs --to, --number or --revert")
			case given("number") && (recursive || given("to") || number < 0):
				err = errors.New("rollback: --number takes a NUMBER from 'grove history PATH', without --to, --revert and --recursive")
			case given("if-unchanged-since") && (!recursive || tree.since <= 0):
				err = errors.New("rollback: --if-unchanged-since needs --recursive, and a zxid above 0")
			case given("revert") && revert <= 1:
				err = errors.New("rollback: --revert takes a ZXID from 'grove history --recursive PATH'")
			case recursive:
				env.Conn.RequestLimit = wire.HighestFrameLimit // the server knows its own limit
				if !given("to") {
					to = formatZxid(revert - 1)
				}
				tree.point, err = parsePoint(args[0], to)
				tree.point.Until = revert
			case tree.write.DryRun || tree.write.Split || tree.partial || given("plan"):
				err = errors.New("rollback: --dry-run, --partial, --plan and --split need --recursive or --revert")
			case given("to"):
				parsed, bad := strconv.ParseInt(to, 0, 32)
				version, number = int32(parsed), -1
				if bad != nil {
					err = fmt.Errorf("rollback: --to: %q is not a version such as 3; a zxid or a time needs --recursive", to)
				}
			}
			return err
		},
	}
	cmd.RunE = env.Action(func(ctx context.Context, c *client.Client, args []string) error {
		if recursive {
			return tree.run(ctx, cmd, env, c)
		}
		return rollBack(ctx, env.Out, c, args[0], version, number, tree.allowNewReaders)
	})
	flags := cmd.Flags()
	flags.StringVar(&to, "to", "", "version `N` to restore; with --recursive a zxid, or a time as 'grove history' prints it")
	flags.IntVar(&number, "number", 0, "restore the data of the row with this `NUMBER` in the node's history")
	flags.Int64Var(&revert, "revert", 0, "undo the transaction with this `ZXID` in the subtree, and keep later changes")
	flags.BoolVarP(&recursive, "recursive", "r", false, "roll back the node and all nodes below it")
	flags.BoolVar(&tree.write.DryRun, "dry-run", false, "for a subtree: print what would change, let the server validate it, and change nothing")
	flags.BoolVar(&tree.write.Split, "split", false, "for a subtree: allow several transactions if the change is too large for one")
	flags.BoolVar(&tree.partial, "partial", false, "for a subtree: undo only the part of a transaction that is in PATH")
	flags.Int64Var(&tree.since, "if-unchanged-since", 0, "for a subtree: refuse if any of its nodes has changed after this `ZXID`")
	cli.AddPlan(cmd, &tree.write.Reviewed)
	cli.AddAllowNewReaders(cmd, &tree.allowNewReaders, "")
	return cmd
}

// parsePoint parses the arguments of a recursive rollback. It refuses a number that could be meant as a version.
func parsePoint(path, text string) (point core.ChangedRequest, err error) {
	point.Path = path
	if path == "/" || watchext.IsSystem(path) {
		return point, fmt.Errorf("rollback: %s holds the server's own nodes; choose a path such as /config", path)
	}
	if err := sdk.ValidatePath(path); err != nil {
		return point, cli.Fail(fmt.Errorf("rollback: %w", err))
	}
	if zxid, err := strconv.ParseInt(text, 0, 64); err == nil && zxid > 0 && (zxid > math.MaxInt32 || text == formatZxid(zxid)) {
		point.After = zxid
		return point, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	point.Time = at.UnixMilli()
	switch {
	case err != nil || point.Time <= 0:
		return point, fmt.Errorf("rollback: each node has its own versions, so --recursive needs a zxid such as 0x68a72033c9c06, "+
			"or a time such as 2026-01-31T12:00:00Z, and not %q", text)
	case at.After(time.Now()):
		return point, fmt.Errorf("rollback: %s is in the future", text)
	}
	return point, nil
}

func formatZxid(zxid int64) string { return fmt.Sprintf("%#x", zxid) }

// rollBack restores a version of a node. It warns of lost protection, and of a new node that every client can change.
func rollBack(ctx context.Context, out *cli.Output, c *client.Client, path string, version int32, number int, allowNewReaders bool) error {
	restore := history.RestoreAt
	if allowNewReaders {
		restore = history.RestoreForNewReaders
	}
	restored, err := restore(ctx, c, path, version, number)
	if _, ok := errors.AsType[history.NewReadersError](err); ok {
		return fmt.Errorf("%w; --allow-new-readers accepts that", err)
	}
	if _, ok := errors.AsType[*history.HiddenReaderError](err); ok {
		return fmt.Errorf("%w: restore it with the --auth of one, or use 'grove get --version' and 'grove create'", err)
	}
	if err != nil {
		return adviseNumber(err)
	}
	for _, warning := range restored.Unprotected {
		fmt.Fprintln(out.Stderr, "warning:", warning)
	}
	if restored.Note != "" {
		out.Notef("note: %s", restored.Note)
	}
	slices.Reverse(restored.Created) // the warning names only the first open node, and the restored one matters most
	if err := cli.WarnIfOpen(ctx, out, c, restored.Created...); err != nil {
		return err
	}
	source := fmt.Sprint("version ", version)
	if number >= 0 {
		source = fmt.Sprint("number ", number)
	}
	text := fmt.Sprintf("%s: restored the data of %s as version %d", path, source, restored.Stat.Version)
	return out.Print(text, pathStat{path, statJSON(restored.Stat)})
}
