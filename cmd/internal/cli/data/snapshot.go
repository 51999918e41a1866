package data

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/data/migration"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

func snapshotCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "snapshot",
		Short: "Import data from ZooKeeper or Keeper, or export data for ZooKeeper or etcd",
		Long: "Convert data from and to the files of a ZooKeeper server, with 'restore --zookeeper' and 'export --zookeeper'.\n" +
			"'export --etcd' writes a snapshot for etcd. For backups, use 'grove backup'.",
	}, snapshotRestoreCommand(env), snapshotExportCommand(env.Out))
}

const stoppedFolderUsage = "data `DIR` of the stopped server"

// dataFlag defines the flag --data.
func dataFlag(cmd *cobra.Command, dir *string, usage string) {
	cmd.Flags().StringVar(dir, "data", config.Default().DataDir, usage)
}

func snapshotRestoreCommand(env *cli.Env) *cobra.Command {
	out := env.Out
	var dir, node, list, keeper string
	var members []cluster.Member
	var from migration.Source
	var keys *keyFlags
	cmd := &cobra.Command{
		Use:   "restore {--zookeeper DIR | --keeper HOST:PORT}",
		Short: "Restore the data of ZooKeeper or Keeper into an empty data directory",
		Long: "Restore the data of ZooKeeper or Keeper into an empty data directory. The server that starts with the directory is a new\n" +
			"cluster alone.\n\n" +
			"To restore a cluster, restore the same data on each member, with the same --members, and start them with the\n" +
			"same list in cluster.members.\n\n" +
			"With --zookeeper, the data come from a stopped ZooKeeper server: nodes, sessions and quotas. 'grove manual migration-reference'\n" +
			"shows how to move an ensemble. With --keeper, they come from a running ClickHouse Keeper whose clients have stopped.",
		PreRunE: func(_ *cobra.Command, args []string) (err error) {
			if from.Data == "" && from.Logs != "" {
				return errors.New("restore: --zookeeper-logs needs --zookeeper")
			}
			if len(args) > 0 || from.Data == "" && keeper == "" {
				return errors.New("restore: give --zookeeper DIR or --keeper HOST:PORT, and no argument; for a backup, use 'grove backup restore'")
			}
			if from.Data != "" && keeper != "" {
				return errors.New("restore: --zookeeper and --keeper are both given: use one of them")
			}
			if members, err = restoredMembers(node, list); err != nil {
				return err
			}
			return (&restoreTarget{dir: dir, node: node, list: list, members: members}).checkServer(keys.config)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if keeper != "" {
				return cli.Fail(restoreKeeper(cmd.Context(), env, keeper, dir, node, members, keys))
			}
			return cli.Fail(restoreZooKeeper(cmd.Context(), out, from, dir, node, members, keys))
		},
	}
	cmd.Flags().StringVar(&from.Data, "zookeeper", "", "`DIR` with the snapshots of a stopped ZooKeeper server (its dataDir)")
	cmd.Flags().StringVar(&keeper, "keeper", "", "`HOST[:PORT]` for clients of a running ClickHouse Keeper; --auth and the TLS flags apply to it")
	cmd.Flags().StringVar(&from.Logs, "zookeeper-logs", "", "`DIR` with its logs (dataLogDir), if that is another one")
	restoreFlags(cmd, &dir, &node, &list)
	keys = addKeyFlags(cmd).toRestore()
	return cmd
}

// restoreFlags defines the flags that describe the new cluster and this member of it.
func restoreFlags(cmd *cobra.Command, dir, node, list *string) {
	dataFlag(cmd, dir, "`DIR` to restore into, which must be missing or empty")
	cmd.Flags().StringVar(node, "node", config.Default().NodeID, "`NAME` of the node (node.id)")
	cmd.Flags().StringVar(list, "members", "", "all members of the new cluster, each `ID=HOST:PORT` with its listen.peer, separated by commas (default: only this server)")
}

// restoredMembers returns the members of the new cluster, from the values of --node and --members.
func restoredMembers(node, list string) (members []cluster.Member, err error) {
	if _, err := parse.Name(node); err != nil {
		return nil, fmt.Errorf("restore: --node: %w", err)
	}
	named, err := config.ParseMembers(list)
	members = clusterMembers(named)
	switch {
	case err != nil:
		return nil, err
	case len(members) == 0:
		return []cluster.Member{{ID: node, Addr: config.Default().Listen.Peer}}, nil
	case !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.ID == node }):
		return nil, fmt.Errorf("restore: --members does not contain the node of --node, %s", node)
	}
	return members, nil
}
