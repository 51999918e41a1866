package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk/client"
)

func exportCommand(env *cli.Env) *cobra.Command {
	var options subtree.ExportOptions
	cmd := &cobra.Command{
		Use:   "export PATH",
		Short: "Print a subtree as YAML or JSON, for 'grove import'",
		Long: "Print a node and all below it as YAML, or with --json as JSON: paths, data, ACLs (unless the node and its parent are open),\n" +
			"containers, times to live, and the counters of sequential children. YAML names spaces, quotas and rules in comments.\n" +
			"Ephemeral nodes are left out, and so are /, /grove and /zookeeper when PATH is /.\n\n" +
			"The file shows one instant. The command fails if the subtree changes too fast for that, or has children that you may not see.",
		Example: "  grove export /config >config.yaml",
		Args:    cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			export, err := exportTree(ctx, c, args[0], options, env.Out.Stderr)
			if err != nil {
				private := cli.PrivateNodes{Reader: cli.NodeReader{Client: c, Timeout: env.Conn.Timeout}}
				return private.Explain(ctx, args[0], err)
			}
			return printExport(ctx, c, export, env.Out)
		}),
	}
	cmd.Flags().BoolVar(&options.WithoutACL, "without-acl", false, "leave out the ACLs: the import gives new nodes the ACL of their parent")
	cmd.Flags().BoolVar(&options.NodeByNode, "node-by-node", false, "accept a file that has part of a transaction, or lacks hidden children")
	return cmd
}

// exportTree reads a subtree, without its ephemeral nodes. It tells notes what the file will lack.
func exportTree(ctx context.Context, c *client.Client, root string, options subtree.ExportOptions, notes io.Writer) (*subtree.Export, error) {
	defer timeout.Pause(ctx)()
	cluster, err := subtree.Open(ctx, c, nil)
	if err != nil {
		return nil, err
	}
	export, err := cluster.Export(ctx, root, options)
	if _, hidden := errors.AsType[subtree.HiddenACLError](err); hidden {
		err = fmt.Errorf("%w; --without-acl leaves out all ACLs", err)
	} else if _, doubt := errors.AsType[subtree.DoubtError](err); doubt {
		err = fmt.Errorf("%w; --node-by-node exports the nodes as it finds them", err)
	}
	if err != nil {
		return nil, err
	}
	if left := export.Ephemerals; len(left) > 0 {
		fmt.Fprintf(notes, "ephemeral nodes are left out, because they belong to sessions or leases: %d, such as %s\n", len(left), left[0])
	}
	if export.NoInstant {
		fmt.Fprintln(notes, "warning: this server can only be read node by node, so the file can have part of a transaction")
	}
	if !cluster.TellsKinds() {
		fmt.Fprintln(notes, "warning: this server does not tell containers and nodes with a time to live, so the file has them as ordinary nodes")
	}
	return export, nil
}

// printExport prints the file, and what protects its nodes.
func printExport(ctx context.Context, c *client.Client, export *subtree.Export, out *cli.Output) error {
	defer timeout.Pause(ctx)()
	guards, err := protection.OfExport(ctx, c, export)
	if err != nil {
		return err
	}
	if !out.JSON {
		return cmp.Or(protection.WriteComments(out.Stdout, guards), export.WriteYAML(out.Stdout))
	}
	warnings, err := protection.WriteJSON(out.Stdout, export, guards)
	for _, warning := range warnings {
		fmt.Fprintln(out.Stderr, "warning:", warning)
	}
	return err
}
