package nodes

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func exportCommand(env *cli.Env) *cobra.Command {
	var withoutACL bool
	cmd := &cobra.Command{
		Use:   "export PATH",
		Short: "Print a node and all below it as YAML or JSON, for 'grove import'",
		Long: "Print a node and all below it as YAML, or with --json as JSON: paths, data, the ACLs of nodes that are not open to everybody,\n" +
			"containers, times to live, and the counters of sequential children.\n" +
			"Ephemeral nodes are left out, and so are /, /grove and /zookeeper when PATH is /.\n\n" +
			"The nodes are read one after the other, while other clients may write. 'grove backup' saves a state of one moment.",
		Example: "  grove export /config >config.yaml",
		Args:    cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			nodes, err := exportTree(ctx, c, args[0], withoutACL, env.Out.Stderr)
			if err != nil {
				return err
			}
			if env.Out.JSON {
				return writeJSONNodes(env.Out.Stdout, nodes)
			}
			return writeYAMLNodes(env.Out.Stdout, nodes)
		}),
	}
	cmd.Flags().BoolVar(&withoutACL, "without-acl", false, "leave out the ACLs: the import makes nodes that are open to everybody")
	return cmd
}

// exportTree reads a subtree, without its ephemeral nodes. It tells notes what the file will lack.
func exportTree(ctx context.Context, c *client.Client, root string, withoutACL bool, notes io.Writer) ([]exportedNode, error) {
	defer cli.PauseTimeout(ctx)()
	cluster, err := subtree.Open(ctx, c, nil)
	if err != nil {
		return nil, err
	}
	paths, err := cli.ListTree(ctx, c, root, sdk.GroveRoot, sdk.ZooKeeperRoot)
	if err != nil {
		return nil, err
	}
	if root == "/" {
		paths = paths[1:]
	}
	live, err := cli.Parallel(ctx, paths, cluster.Get)
	if err != nil {
		return nil, err
	}
	if root != "/" && live[0] == nil {
		return nil, fmt.Errorf("get %s: %w", root, sdk.CodeNoNode)
	}
	implied := impliedSequences(paths, live)
	var all []exportedNode
	var ephemerals []string
	for i, n := range live {
		if n != nil && n.IsTransient() {
			ephemerals = append(ephemerals, paths[i])
		} else if n != nil {
			node, err := exported(paths[i], n, withoutACL, implied[paths[i]])
			if err != nil {
				return nil, err
			}
			all, live[i] = append(all, node), nil
		}
	}
	if len(ephemerals) > 0 {
		fmt.Fprintf(notes, "ephemeral nodes are left out, because they belong to sessions or leases: %d, such as %s\n", len(ephemerals), ephemerals[0])
	}
	if !cluster.TellsKinds() {
		fmt.Fprintln(notes, "warning: this server does not tell containers and nodes with a time to live, so the file has them as ordinary nodes")
	}
	return all, nil
}

// impliedSequences returns the counters that an import gives to the parents if the file has none.
func impliedSequences(paths []string, live []*subtree.Live) map[string]int64 {
	children, implied := make(map[string]int64), make(map[string]int64)
	for i, n := range live {
		if n != nil && !n.IsTransient() {
			parent, _ := sdk.SplitPath(paths[i])
			children[parent]++
			implied[parent] = max(implied[parent], children[parent], subtree.SequenceAfter(paths[i]))
		}
	}
	return implied
}

// exported converts a node for the file.
func exported(path string, live *subtree.Live, withoutACL bool, impliedSequence int64) (exportedNode, error) {
	n := exportedNode{Path: path, Container: live.Container}
	if live.Lease == 0 { // otherwise the file needs the node only for its children
		n.setData(live.Data)
	}
	if live.TTL > 0 {
		n.TTL = (time.Duration(live.TTL) * time.Millisecond).String()
	}
	if live.Sequence != impliedSequence {
		n.Sequence = new(min(live.Sequence, sdk.MaxSequence))
	}
	if withoutACL || slices.Equal(live.ACL, sdk.OpenACL()) {
		return n, nil
	}
	if subtree.HidesHashes(live.ACL) {
		return n, fmt.Errorf("the server hides a part of the ACL of %s, because you may not change it; --without-acl leaves out all ACLs", path)
	}
	n.ACL = formatACL(live.ACL)
	return n, nil
}
