package nodes

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/textfile"
)

// maxBatchBytes limits how much an import writes in one transaction. A server accepts 1 MiB by default.
const maxBatchBytes = 512 << 10

// maxImportFile limits the size of an import file, because the command checks all of it in memory before it writes.
const maxImportFile = 1 << 30

// nodeOverhead estimates the bytes that a node takes in a request besides its path and data, and those of an ACL entry.
const nodeOverhead = 100

// importedNode holds a node that the import writes.
type importedNode struct {
	path string
	data []byte
	acl  []sdk.ACL // nil if the file has no ACL for the node
}

func importCommand(env *cli.Env) *cobra.Command {
	var overwrite bool
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Create the nodes that 'grove export' has printed",
		Long: "Create the nodes that 'grove export' has printed as YAML or JSON. FILE - is standard input. Missing parents are created too.\n\n" +
			"If one of the nodes exists, nothing is written, unless --overwrite is given. It replaces the data of the nodes that exist, and\n" +
			"their ACLs if the file has them. Nodes that are not in the file stay as they are.\n\n" +
			"Up to 512 KiB are written in one transaction. A larger file takes several, parents first, and the error of a later one says how\n" +
			"many nodes are written. Log in as a user who may create nodes below each of the parents. A file has at most 1 GiB.",
		Example: "  grove export /config >config.yaml\n  grove --server 10.0.0.2:2181 import config.yaml",
		Args:    cli.RangeArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := readInput(cmd.Context(), env, args[0], maxImportFile, "the file is longer than 1 GiB; export and import its subtrees one by one")
			if err != nil {
				return cli.Fail(fmt.Errorf("import: %w", err))
			}
			nodes, err := parseExport(args[0], text)
			if err != nil {
				return cli.Fail(fmt.Errorf("import: %w", err))
			}
			return env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
				return importNodes(ctx, c, nodes, overwrite)
			})(cmd, args)
		},
	}
	cmd.Flags().BoolVar(&overwrite, "overwrite", false, "replace the data of nodes that exist")
	return cmd
}

// parseExport parses a YAML or JSON file of 'grove export', and sorts its nodes so that parents come first.
func parseExport(name string, file []byte) (nodes []importedNode, err error) {
	text, err := textfile.Decode(name, file)
	if err != nil {
		return nil, err
	}
	var list []exportedNode
	if json.Valid([]byte(text)) {
		dec := json.NewDecoder(bytes.NewReader([]byte(text)))
		dec.DisallowUnknownFields()
		err = dec.Decode(&list)
	} else {
		dec := yaml.NewDecoder(bytes.NewReader([]byte(text)))
		dec.KnownFields(true)
		err = dec.Decode(&list)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is no list of nodes as 'grove export' prints it: %s", name, parse.OneLine(err))
	}
	for _, n := range list {
		node, err := n.decode()
		if err != nil {
			return nil, fmt.Errorf("%s: node %q: %w", name, n.Path, err)
		}
		nodes = append(nodes, node)
	}
	slices.SortStableFunc(nodes, func(a, b importedNode) int { return cli.ComparePaths(a.path, b.path) })
	for i := 1; i < len(nodes); i++ {
		if nodes[i].path == nodes[i-1].path {
			return nil, fmt.Errorf("%s has the node %s twice", name, nodes[i].path)
		}
	}
	return nodes, nil
}

// decode validates a node of the file and decodes its data and ACL.
func (n *exportedNode) decode() (node importedNode, err error) {
	if err := sdk.ValidatePath(n.Path); err != nil {
		return node, err
	}
	node.path, node.data = n.Path, n.Base64
	if n.Binary != "" {
		if node.data, err = base64.StdEncoding.DecodeString(n.Binary); err != nil {
			return node, fmt.Errorf("data_base64: %w", err)
		}
	}
	if n.Data != nil && node.data != nil {
		return node, errors.New("data and data_base64 cannot be used together")
	}
	if n.Data != nil {
		node.data = []byte(*n.Data)
	}
	for _, entry := range n.ACL {
		acl, err := parseACL(entry)
		if err != nil {
			return node, err
		}
		node.acl = append(node.acl, acl...)
	}
	return node, nil
}

// importNodes writes nodes, which are sorted, in as few transactions as possible.
func importNodes(ctx context.Context, c *client.Client, nodes []importedNode, overwrite bool) error {
	defer cli.PauseTimeout(ctx)()
	exists, err := cli.Parallel(ctx, nodes, func(ctx context.Context, n importedNode) (bool, error) {
		_, exists, err := c.Exists(ctx, n.path)
		return exists, err
	})
	if err != nil {
		return err
	}
	if i := slices.Index(exists, true); i >= 0 && !overwrite {
		return fmt.Errorf("import: %s exists, so nothing is written; --overwrite replaces the data of existing nodes", nodes[i].path)
	}
	if err := importParents(ctx, c, nodes); err != nil {
		return err
	}
	var ops []sdk.Op
	size, done := 0, 0
	write := func() error {
		if len(ops) == 0 {
			return nil
		}
		err := cli.RunStep(ctx, func(ctx context.Context) error {
			_, err := c.Multi(ctx, ops...)
			return err
		})
		if err != nil {
			return fmt.Errorf("import: %d of %d nodes are written: %w", done, len(nodes), err)
		}
		done += len(ops)
		ops, size = nil, 0
		return nil
	}
	for i, n := range nodes {
		cost := len(n.path) + len(n.data) + nodeOverhead*(1+len(n.acl))
		if size+cost > maxBatchBytes {
			if err := write(); err != nil {
				return err
			}
		}
		ops, size = append(ops, n.op(exists[i])), size+cost
	}
	if err := write(); err != nil {
		return err
	}
	var withACL []importedNode
	for i, n := range nodes {
		if exists[i] && n.acl != nil {
			withACL = append(withACL, n)
		}
	}
	_, err = cli.Parallel(ctx, withACL, func(ctx context.Context, n importedNode) (sdk.Stat, error) {
		return c.SetACL(ctx, n.path, n.acl, sdk.AnyVersion)
	})
	return err
}

// importParents creates the parents that neither exist nor are in the file.
func importParents(ctx context.Context, c *client.Client, nodes []importedNode) error {
	known := map[string]bool{"": true, "/": true}
	for _, n := range nodes {
		known[n.path] = true
		parent, _ := sdk.SplitPath(n.path)
		if known[parent] {
			continue
		}
		known[parent] = true
		err := cli.RunStep(ctx, func(ctx context.Context) error {
			if _, exists, err := c.Exists(ctx, parent); err != nil || exists {
				return err
			}
			return createParent(ctx, c, parent)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// op returns the operation that writes the node. For an existing node it sets only the data, because a transaction cannot
// change an ACL.
func (n importedNode) op(exists bool) sdk.Op {
	if exists {
		return sdk.Op{Kind: sdk.OpSetData, Path: n.path, Data: n.data, Version: sdk.AnyVersion}
	}
	acl := n.acl
	if acl == nil {
		acl = sdk.OpenACL()
	}
	return sdk.Op{Kind: sdk.OpCreate, Path: n.path, Data: n.data, ACL: acl}
}
