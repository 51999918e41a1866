package nodes

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// exportedNode holds one node of an export file. A node without data has neither data nor data_base64.
type exportedNode struct {
	Path   string   `json:"path" yaml:"path"`
	Data   *string  `json:"data,omitempty" yaml:"data,omitempty"`
	Base64 []byte   `json:"data_base64,omitempty" yaml:"-"`
	Binary string   `json:"-" yaml:"data_base64,omitempty"` // the Base64 field as text, because YAML would write a list of numbers
	ACL    []string `json:"acl,omitempty" yaml:"acl,omitempty,flow"`
}

func exportCommand(env *cli.Env) *cobra.Command {
	var withoutACL bool
	cmd := &cobra.Command{
		Use:   "export PATH",
		Short: "Print a node and all below it as YAML or JSON, for 'grove import'",
		Long: "Print a node and all below it as YAML, or with --json as JSON: paths, data, and the ACLs of nodes that are not open to everybody.\n" +
			"Ephemeral nodes are left out, and so are /, /grove and /zookeeper when PATH is /. Containers and nodes with a TTL are\n" +
			"printed as ordinary nodes, because the protocol does not tell them apart.\n\n" +
			"The nodes are read one after the other, while other clients may write. 'grove backup' saves a state of one moment.",
		Example: "  grove export /config >config.yaml",
		Args:    cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			nodes, err := exportTree(ctx, c, args[0], withoutACL)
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

// exportTree reads a subtree, without its ephemeral nodes.
func exportTree(ctx context.Context, c *client.Client, root string, withoutACL bool) ([]exportedNode, error) {
	paths, err := cli.ListTree(ctx, c, root, sdk.GroveRoot, sdk.ZooKeeperRoot)
	if err != nil {
		return nil, err
	}
	if root == "/" {
		paths = paths[1:]
	}
	nodes, err := cli.Parallel(ctx, paths, func(ctx context.Context, path string) (*exportedNode, error) {
		data, stat, err := c.Get(ctx, path)
		if errors.Is(err, sdk.CodeNoNode) && path != root || stat.EphemeralOwner != 0 {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		n := &exportedNode{Path: path}
		n.setData(data)
		if !withoutACL {
			n.ACL, err = exportedACL(ctx, c, path)
		}
		return n, err
	})
	if err != nil {
		return nil, err
	}
	var all []exportedNode
	for _, n := range nodes {
		if n != nil {
			all = append(all, *n)
		}
	}
	return all, nil
}

// exportedACL returns the ACL of a node for the export file, or nil if the node is open to everybody.
func exportedACL(ctx context.Context, c *client.Client, path string) ([]string, error) {
	acl, _, err := c.GetACL(ctx, path)
	if errors.Is(err, sdk.CodeNoNode) || slices.Equal(acl, sdk.OpenACL()) {
		return nil, nil
	}
	for _, a := range acl {
		if a.Scheme == sdk.SchemeDigest && strings.HasSuffix(a.ID, ":x") {
			return nil, fmt.Errorf("the server hides a part of the ACL of %s, because you may not change it; --without-acl leaves out all ACLs", path)
		}
	}
	return formatACL(acl), err
}

func (n *exportedNode) setData(data []byte) {
	if !isText(data) {
		n.Base64 = data
	} else if data != nil {
		text := string(data)
		n.Data = &text
	}
}

// isText reports whether every YAML and JSON parser reads data back unchanged from a string.
func isText(data []byte) bool {
	return utf8.Valid(data) && bytes.IndexFunc(data, func(r rune) bool {
		return r != '\n' && r != '\t' && !unicode.IsPrint(r) || r == utf8.RuneError
	}) < 0
}

// writeJSONNodes writes a list with one node on each line, so that users can compare files.
func writeJSONNodes(out io.Writer, nodes []exportedNode) error {
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	separator := "[\n"
	for _, n := range nodes {
		text.WriteString(separator)
		if err := enc.Encode(n); err != nil {
			return err
		}
		text.Truncate(text.Len() - 1) // the newline
		separator = ",\n"
	}
	if len(nodes) == 0 {
		text.WriteString("[")
	}
	text.WriteString("\n]\n")
	_, err := out.Write(text.Bytes())
	return err
}

func writeYAMLNodes(out io.Writer, nodes []exportedNode) error {
	for i, n := range nodes {
		if n.Base64 != nil {
			nodes[i].Binary = base64.StdEncoding.EncodeToString(n.Base64)
		}
	}
	buffered := bufio.NewWriter(out)
	if len(nodes) == 0 {
		fmt.Fprintln(buffered, "[]")
	}
	for batch := range slices.Chunk(nodes, 100) { // an encoder keeps kilobytes for each node until it is closed
		enc := yaml.NewEncoder(buffered)
		enc.SetIndent(2)
		if err := cmp.Or(enc.Encode(batch), enc.Close()); err != nil {
			return err
		}
	}
	return buffered.Flush()
}
