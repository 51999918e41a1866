package nodes

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/granted"
)

const (
	walkInFlight = 64              // requests
	walkProgress = 2 * time.Second // between two lines of progress
	walkHelp     = "If you may not read some nodes, the command prints the rest, and exits with status 1. --timeout applies to each request."
)

func findCommand(env *cli.Env) *cobra.Command {
	var name, data string
	cmd := &cobra.Command{
		Use:   "find PATH",
		Short: "Print the nodes of a subtree whose path or data contains a text",
		Long: "Print the paths of the nodes from PATH down that match both --name and --data, in any case of letters. --name also takes\n" +
			"a pattern of up to 255 bytes with *, ? or [...]. It must match the node's name, or with slashes the last names of the path.\n" +
			"With --json, print one object per line, with an excerpt of the data. Finding nothing is no failure.\n\n" + walkHelp,
		Example: "  grove find /shop --data old-db\n  grove find /shop --name '*.yaml'",
		Args:    cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			name, data, out, buffer := strings.ToLower(name), strings.ToLower(data), *env.Out, bufio.NewWriter(env.Out.Stdout)
			if !cli.IsTerminal(out.Stdout) {
				out.Stdout = buffer
			}
			skipped, err := walkTree(ctx, env, c, args[0], func(node *sdk.OpResult) error {
				if excerpt, has := granted.Match(node, name, data); has {
					return out.Print(node.Path, map[string]string{"path": node.Path, "excerpt": excerpt})
				}
				return nil
			})
			return cmp.Or(buffer.Flush(), err, skipped)
		}),
	}
	cmd.Flags().StringVar(&name, "name", "", "only nodes whose path contains this `TEXT`, or whose name matches it as a pattern")
	cmd.Flags().StringVar(&data, "data", "", "only nodes whose data contains this `TEXT`")
	return cmd
}

// treeSize counts a node and all nodes below it.
type treeSize struct {
	Path  string `json:"path,omitempty"`
	Nodes int64  `json:"nodes"`
	Bytes int64  `json:"bytes"` // of data
}

func (s *treeSize) add(nodes, bytes int64) { s.Nodes, s.Bytes = s.Nodes+nodes, s.Bytes+bytes }

// treeUsage is the result of 'grove du'.
type treeUsage struct {
	treeSize
	Children []treeSize `json:"children"`
	Others   treeSize   `json:"others"` // the sum of the children beyond the limit
	Complete bool       `json:"complete"`

	limit   int
	byNodes bool
}

func duCommand(env *cli.Env) *cobra.Command {
	usage := treeUsage{Children: []treeSize{}}
	cmd := &cobra.Command{
		Use:   "du PATH",
		Short: "Print the largest children of a node, in nodes and bytes",
		Long: "Print the largest children of a node, each with the number of nodes and the bytes of data in its subtree. Names, ACLs\n" +
			"and earlier versions do not count. The total includes PATH itself.\n\n" + walkHelp,
		Example: "  grove du /shop --by-nodes",
		Args:    cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			usage.Path = args[0]
			skipped, err := walkTree(ctx, env, c, args[0], usage.visit)
			if err != nil {
				return err
			}
			usage.Complete = skipped == nil
			return cmp.Or(usage.print(env.Out), skipped)
		}),
	}
	cmd.Flags().IntVar(&usage.limit, "limit", 20, "print the `N` largest children, and the sum of the others; 0 prints all")
	cmd.Flags().BoolVar(&usage.byNodes, "by-nodes", false, "sort by the number of nodes, instead of bytes")
	return cmd
}

// visit counts a node. The nodes of each child's subtree come together.
func (u *treeUsage) visit(node *sdk.OpResult) error {
	u.add(1, int64(len(node.Data)))
	if node.Path == u.Path {
		return nil
	}
	if !strings.Contains(node.Path[len(u.Path)+1:], "/") {
		if u.limit > 0 && len(u.Children) > 2*u.limit {
			u.keepLargest()
		}
		u.Children = append(u.Children, treeSize{Path: node.Path})
	}
	u.Children[len(u.Children)-1].add(1, int64(len(node.Data)))
	return nil
}

// keepLargest sorts the children, and moves those beyond the limit to Others.
func (u *treeUsage) keepLargest() {
	slices.SortStableFunc(u.Children, func(a, b treeSize) int {
		if u.byNodes && a.Nodes != b.Nodes || a.Bytes == b.Bytes {
			return cmp.Compare(b.Nodes, a.Nodes)
		}
		return cmp.Compare(b.Bytes, a.Bytes)
	})
	for last := len(u.Children) - 1; u.limit > 0 && last >= u.limit; last-- {
		u.Others.add(u.Children[last].Nodes, u.Children[last].Bytes)
		u.Children = u.Children[:last]
	}
}

func (u *treeUsage) print(out *cli.Output) error {
	u.keepLargest()
	if out.JSON {
		return out.PrintJSON(u)
	}
	return out.PrintTable("NODES\tBYTES\tPATH", func(row func(...any)) {
		for _, child := range u.Children {
			row(child.Nodes, child.Bytes, child.Path)
		}
		if u.Others.Nodes > 0 {
			row(u.Others.Nodes, u.Others.Bytes, "(other children; --limit 0 prints all)")
		}
		row(u.Nodes, u.Bytes, u.Path+" (total)")
	})
}

// walkTree visits the nodes that the user can find from root down, and prints its progress. If the walk has ended, skipped
// says what the user may not read.
func walkTree(ctx context.Context, env *cli.Env, c *client.Client, root string, visit func(*sdk.OpResult) error) (skipped, _ error) {
	defer timeout.Pause(ctx)()
	private := &cli.PrivateNodes{Reader: cli.NodeReader{Client: c, Timeout: env.Conn.Timeout}}
	skip := func(path, what string) []string {
		return private.Pass(ctx, path, fmt.Errorf("the result is incomplete, because %s %s is skipped: %w", what, path, sdk.CodeNoAuth))
	}
	walk := granted.Walk{InFlight: walkInFlight, Private: func(path string) []string { return skip(path, "the node") }}
	walk.Read = func(op sdk.Op) (result sdk.Result, err error) {
		err = retry.IfLost(ctx, func() (err error) {
			result, err = private.Reader.Do(ctx, op)
			return err
		})
		if op.Kind == sdk.OpListChildren && op.After == "" && len(result.Multi)+int(result.Count) < int(result.Stat.NumChildren) {
			skip(op.Path, "a hidden child of") // such as a key outside the ranges of the user's roles
		}
		return result, err
	}
	visited, progress := 0, time.Tick(walkProgress)
	walk.Visit = func(node *sdk.OpResult) error {
		select {
		case <-progress:
			env.Out.Notef("read %d nodes, now at %s", visited, node.Path)
		default:
		}
		visited++
		if node.Path == root && node.Code != sdk.OK { // the node need not exist
			return nil
		}
		return visit(node)
	}
	_, _, err := private.Reader.Get(ctx, root)
	if err != nil && !errors.Is(err, sdk.CodeNoAuth) {
		return nil, err
	}
	switch failed := walk.Run(root, ""); {
	case errors.Is(failed, sdk.CodeUnimplemented):
		return nil, fmt.Errorf("%w; this command needs a Grove server, which lists children in pages", failed)
	case failed != nil:
		return nil, failed
	case err != nil && visited <= 1: // the server's refusal names the missing permission
		return nil, err
	}
	return private.Err(ctx, root), nil
}
