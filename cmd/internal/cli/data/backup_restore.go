package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/backup"
	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/protection"
)

func backupRestoreCommand(env *cli.Env) *cobra.Command {
	var until, clusterID string
	var target restoreTarget
	var subtree subtreeFlags
	var keepLeases bool
	var moment offline.Moment
	var keys *keyFlags
	var above zxidFlag
	cmd := &cobra.Command{
		Use: "restore FILE|DIR", Short: "Restore a backup into a new data directory, or a subtree into a running cluster", Args: cli.RangeArgs(1, 1),
		Long: "Make the data directory of a new cluster from a backup, or from a directory of 'grove backup follow'. The server that starts\n" +
			"with the data directory is a cluster alone. The command fails if the backup does not cover the moment of --until.\n\n" +
			"From a directory of 'grove backup save --keep', the command takes the newest backup, and prints its name.\n\n" +
			"If a directory holds several clusters, the command lists them, and takes the one that ran at that moment. If the newest one\n" +
			"began empty and has fewer nodes than another, you must choose with --cluster or --until.\n\n" +
			"--key-file decrypts the backup. It also encrypts the data directory, unless --for or --config names the member's settings.\n" +
			"If the backup or its data was encrypted, an unencrypted data directory needs --clear-text.\n\n" +
			pipeHelp + "\n\n" +
			"To restore a cluster, restore the same backup on each member, with --for and the same --until. The voters that\n" +
			"'grove init' has listed in the member's directory form the new cluster, or else those of the backup. The command refuses\n" +
			"a data directory that the member would ignore. Root gives the new files to the owner of the data directory.\n\n" +
			"The new cluster does not renew the leases of the backup, so their holders learn that they have lost their locks. The\n" +
			"nodes of a lease stay for its time to live.\n\n" +
			"With --path, bring one subtree into the running cluster at --server instead, in one transaction: create the nodes that are\n" +
			"missing, and give the others the data and ACLs that they had. Warn of quotas and rules that they lack now. Refuse if data\n" +
			"would get readers outside its space, or readers that its node or the node above it has lost since the backup. Data that was\n" +
			"encrypted at rest needs a cluster that encrypts its data, or --clear-text.\n\n" + bucketHelp + exitStatusHelp,
		PreRunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := subtree.check(cmd.Flags()); err != nil {
				return err
			}
			if cmd.Flags().Changed("until") && until == "" { // a variable of a script is not set
				return errors.New("--until is empty: give a zxid or a time, or leave it out for the newest state")
			}
			if keepLeases && until != "" {
				return errors.New("restore: --keep-leases needs every write, and --until leaves some out")
			}
			if moment, err = parseMoment(until); err != nil {
				return err
			}
			if cmd.Flags().Changed("cluster") && clusterID == "" {
				return errors.New("--cluster is empty: 'grove backup verify' prints the clusters of a directory")
			}
			moment.Cluster = clusterID
			if err := target.resolve(cmd.Flags()); err != nil || subtree.path != "" || target.observer {
				return err
			}
			return target.checkServer(keys.config)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if subtree.path != "" {
				return restoreSubtree(cmd.Context(), env, args[0], moment, &subtree, keys)
			}
			from, reached, err := restoreFolder(cmd.Context(), env, args[0], moment, above, &target, keys, keepLeases)
			if errors.Is(err, errJoinsLater) {
				fmt.Fprintln(env.Out.Stderr, err)
				return nil
			}
			if errors.Is(err, errOtherMembers) {
				return &cli.ExitError{Err: err, Status: cli.ExitUsage}
			}
			if err != nil {
				return explainDamage(from, err)
			}
			printWarnings(env.Out, lostProtection(from, &target))
			if target.lists != nil && len(target.members) > 1 {
				fmt.Fprintf(env.Out.Stderr, "the new cluster has the voters %s, and starts when %d of them are restored and run\n",
					joinMembers(target.members), len(target.members)/2+1)
			}
			if reached == nil {
				fmt.Fprintf(env.Out.Stderr, "%s is the data folder of node %s of a new cluster; no running server was changed\n", target.dir, target.node)
				return nil
			}
			return cli.Fail(env.Out.Print(fmt.Sprintf("%s has %d nodes, as of %s, zxid %#x", target.dir, reached.Nodes, reached.Time.Format(time.RFC3339Nano), reached.Zxid), reached))
		},
	}
	target.addFlags(cmd)
	cmd.Flags().StringVar(&until, "until", "", "restore the state at `ZXID|TIME`, such as 0x68a72033c9c06 or 2026-01-31T12:00:00Z; default: the newest")
	cmd.Flags().StringVar(&clusterID, "cluster", "", "restore the cluster with this `ID` from a directory that holds several")
	cmd.Flags().BoolVar(&keepLeases, "keep-leases", false, "let clients renew the leases of the backup; safe only if it has every write; give it on all members or on none")
	cmd.Flags().Var(&above, "above", "continue above this `ZXID` of the old cluster, if its zxids were ahead of the clock; the same on each member")
	cmd.Flags().StringVar(&subtree.path, "path", "", "restore only the node `PATH` and those below it, into the running cluster at --server")
	cmd.Flags().BoolVar(&subtree.remove, "delete", false, "with --path: delete the nodes below it that the backup does not have")
	cmd.Flags().BoolVar(&subtree.split, "split", false, "with --path: allow several transactions if the change is too large for one")
	cmd.Flags().BoolVar(&subtree.skipRefused, "skip-refused", false, "with --path: restore the nodes that the rules accept, and list the others")
	cmd.Flags().BoolVar(&subtree.dryRun, "dry-run", false, "with --path: print what would change, let the server validate it, and change nothing")
	cli.AddAllowNewReaders(cmd, &subtree.allowNewReaders, "with --path: ")
	keys = addKeyFlags(cmd).toRestore()
	return cmd
}

// restoreFolder makes a data folder from the backup that an argument names. It returns the state that it has reached, or
// nil if it has copied a whole file.
func restoreFolder(ctx context.Context, env *cli.Env, name string, until offline.Moment, above zxidFlag, to *restoreTarget, keys *keyFlags, keepLeases bool) (offline.Source, *offline.Reached, error) {
	if to.observer {
		joins := fmt.Errorf("%s %w: an observer copies the data when the restored voters run", to.node, errJoinsLater)
		return offline.Source{}, nil, cmp.Or(offline.Vacant(to.dir), joins)
	}
	from, err := openToRestore(ctx, env, name, &until, keys)
	if err != nil {
		return from, nil, err
	}
	from.KeepLeases, from.Configured, from.Implied = keepLeases, to.configured, to.isImplied()
	if to.lists != nil {
		from.ChooseMembers = to.chooseMembers
	}
	if keepLeases && from.OnlyKeys() != "" {
		printWarnings(env.Out, []string{"the file lacks the locks of the HTTP API, and with --keep-leases their holders do not learn that"})
	}
	from.Above = int64(above)
	if !from.IsFolder() && until == (offline.Moment{}) && above == 0 {
		return from, nil, from.Restore(to.dir, to.node, to.members)
	}
	reached, err := from.RestoreAt(until, to.dir, to.node, to.members)
	if err == nil {
		printWarnings(env.Out, reached.Warnings)
	}
	return from, &reached, err
}

// parseMoment parses the value of --until: a zxid or a time.
func parseMoment(text string) (m offline.Moment, err error) {
	if text == "" {
		return m, nil
	}
	if m.Zxid, err = strconv.ParseInt(text, 0, 64); err == nil && m.Zxid > 0 {
		return m, nil
	}
	if at, ok := cli.ParseTime(text); ok {
		return offline.Moment{Time: at}, nil
	}
	return m, fmt.Errorf("--until: %q is neither a zxid, such as 0x68a72033c9c06, nor a time, such as 2026-01-31T12:00:00Z", text)
}

// subtreeFlags holds the flags for restoring one subtree.
type subtreeFlags struct {
	path                         string
	remove, dryRun, split        bool
	skipRefused, allowNewReaders bool
}

// check refuses flags that would have no effect.
func (s *subtreeFlags) check(flags *pflag.FlagSet) error {
	if s.path == "" && (s.remove || s.dryRun) {
		return errors.New("restore: --delete and --dry-run need --path")
	}
	if s.path == "" && s.split {
		return errors.New("restore: --split needs --path")
	}
	if s.path == "" && (s.skipRefused || s.allowNewReaders) {
		return errors.New("restore: --skip-refused and --allow-new-readers need --path")
	}
	for _, name := range []string{"for", "data", "node", "members", "above", "keep-leases"} {
		if s.path != "" && flags.Changed(name) {
			return fmt.Errorf("restore: --%s is for a new cluster, and --path for one that runs", name)
		}
	}
	return nil
}

// restoreSubtree writes a subtree of a backup into a running cluster.
func restoreSubtree(ctx context.Context, env *cli.Env, name string, until offline.Moment, flags *subtreeFlags, keys *keyFlags) error {
	from, err := openToRestore(ctx, env, name, &until, keys)
	if err != nil {
		return backupError(err, exitFile)
	}
	state, reached, err := from.StateAt(until)
	if err != nil {
		return explainDamage(from, err)
	}
	printWarnings(env.Out, reached.Warnings)
	copied, err := backup.Subtree(state, flags.path)
	if root := from.OnlyKeys(); err == nil && root != "" {
		printWarnings(env.Out, []string{"the file has " + offline.DescribeKeys(root) + "; new nodes get the ACL of their parent"})
		err = backup.KeepAllButKeys(copied, root)
	}
	if err != nil {
		return cli.Fail(err)
	}
	restore := &dirimport.Restore{Copy: *copied, AllowNewReaders: flags.allowNewReaders}
	write := cli.SubtreeWriter{Import: &dirimport.Import{
		Restore: restore, Delete: flags.remove, Split: flags.split, SkipRefused: flags.skipRefused, DryRun: flags.dryRun,
	}}
	if reached.FromEncrypted && !from.Keys.ClearText {
		write.IfClearText = backupkey.Error("the data was encrypted at rest, and the cluster does not confirm to this login that it " +
			"encrypts its data: to restore anyway, add --clear-text")
	}
	restore.Guards, write.Spaces, err = protection.OfBackup(state, copied.Nodes)
	if err == nil {
		err = write.Run(ctx, env)
	}
	if offline.IsKeyError(err) {
		return backupError(err, exitKey)
	}
	return cli.Fail(err)
}
