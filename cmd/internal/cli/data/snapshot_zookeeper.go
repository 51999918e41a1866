package data

import (
	"context"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/migration"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// restoreZooKeeper creates a data folder from the files of a ZooKeeper server.
func restoreZooKeeper(ctx context.Context, out *cli.Output, from migration.Source, dir, node string, members []cluster.Member, flags *keyFlags) error {
	keys, err := flags.load(ctx, out)
	if err != nil {
		return err
	}
	restored, err := migration.Restore(from, dir, node, members, keys.FolderCipher())
	if err != nil {
		return err
	}
	for _, why := range restored.Damaged {
		fmt.Fprintf(out.Stderr, "a damaged snapshot is left out, and the logs replace it: %s\n", why)
	}
	for _, where := range restored.Torn {
		fmt.Fprintf(out.Stderr, "a log ends with a record that is not complete, which is left out, as ZooKeeper does: %s\n", where)
	}
	if restored.Warning != "" {
		fmt.Fprintln(out.Stderr, restored.Warning)
	}
	if orphans := restored.Orphans; len(orphans) > 0 {
		fmt.Fprintf(out.Stderr, "ephemeral nodes without a session are deleted, as ZooKeeper does: %d, such as %s\n", len(orphans), orphans[0])
	}
	for _, l := range restored.Left {
		fmt.Fprintln(out.Stderr, describeLeft(l, ", such as "+l.Paths[0]))
	}
	source := fmt.Sprintf("those of %s, and %d transactions after it", restored.Snapshot, restored.Transactions)
	if restored.Snapshot == "" {
		source = fmt.Sprintf("those of its first %d transactions", restored.Transactions)
	}
	return out.Print(fmt.Sprintf("%s has %d nodes and %d sessions of ZooKeeper: %s, up to zxid %#x",
		dir, restored.Nodes, restored.Sessions, source, restored.Zxid), restored)
}

// exportZooKeeper converts a data folder or a saved file into a snapshot for a ZooKeeper server.
func exportZooKeeper(ctx context.Context, out *cli.Output, from, target string, outdated bool, flags *keyFlags) error {
	keys, err := flags.load(ctx, out)
	if err != nil {
		return err
	}
	var exported migration.Given
	if outdated {
		exported, err = migration.ExportOutdated(from, target, keys, time.Now())
	} else {
		exported, err = migration.Export(from, target, keys)
	}
	if err != nil {
		return err
	}
	if !outdated {
		fmt.Fprintf(out.Stderr, "if the cluster has written after zxid %#x, export again with --outdated, "+
			"or fencing tokens fall and a lock can have two holders\n", exported.Zxid)
	}
	if exported.Left > 0 {
		fmt.Fprintf(out.Stderr, "%d nodes below /grove are left out: only Grove understands them\n", exported.Left)
	}
	if exported.Accounts > 0 {
		fmt.Fprintf(out.Stderr, "%s left out: set up the logins again in ZooKeeper\n", plural(int64(exported.Accounts), "account"))
	}
	if exported.Spaces > 0 {
		fmt.Fprintf(out.Stderr, "%s left out: their nodes will be OPEN to all whom their ACLs admit\n", plural(int64(exported.Spaces), "space"))
	}
	if exported.Strange > 0 {
		fmt.Fprintf(out.Stderr, "%d sessions have passwords that ZooKeeper does not accept: their clients have to open new sessions\n", exported.Strange)
	}
	if exported.TTL > 0 {
		fmt.Fprintf(out.Stderr, "%s with a time to live: start ZooKeeper with extendedTypesEnabled=true, or it deletes them and loses the nodes below them\n",
			plural(exported.TTL, "node"))
	}
	if exported.EphemeralTTL > 0 {
		fmt.Fprintf(out.Stderr, "%s with a time to live: in ZooKeeper they stay until their session ends\n", plural(exported.EphemeralTTL, "ephemeral node"))
	}
	if exported.Leased > 0 {
		fmt.Fprintf(out.Stderr, "%s left out, because ZooKeeper has no leases\n", plural(exported.Leased, "attached node"))
	}
	if exported.HardQuotas > 0 {
		fmt.Fprintf(out.Stderr, "%s: ZooKeeper enforces them only with enforceQuota=true\n", plural(exported.HardQuotas, "hard quota"))
	}
	if exported.Buffer > wire.DefaultFrameLimit {
		fmt.Fprintf(out.Stderr, "a node or a list of nodes is large: start ZooKeeper and its clients with a jute.maxbuffer of at least %d\n", exported.Buffer)
	}
	return out.Print(fmt.Sprintf("%s has %d nodes and %d sessions, up to zxid %#x", exported.Snapshot, exported.Nodes, exported.Sessions, exported.Zxid), exported)
}
