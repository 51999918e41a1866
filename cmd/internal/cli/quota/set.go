package quota

import (
	"context"
	"errors"
	"maps"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func setCommand(env *cli.Env) *cobra.Command {
	changes := numbers{} // a negative number removes a limit
	cmd := &cobra.Command{
		Use:   "set PATH",
		Short: "Set hard limits for a subtree",
		Long: "Set hard limits for a node and everything below it. The server refuses a write that would exceed one. Limits\n" +
			"without a flag stay as they are, and the value none removes one.",
		Example: "  grove quota set /team --total 100MiB --nodes 50000",
		Args:    checkPath,
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			if err := set(ctx, c, args[0], changes); err != nil {
				return err
			}
			return warn(ctx, env.Out, c, args[0])
		}),
	}
	limit := func(flag, key, usage string, read func(string) (int64, error)) {
		cmd.Flags().Func(flag, usage, func(value string) (err error) {
			if changes[key] = -1; value != "none" {
				changes[key], err = read(value)
			}
			return err
		})
	}
	limit("total", "totalHardLimit", "`SIZE` of all that is stored: data, names and ACLs, with 64 bytes a node and 48 an ACL entry", readSize)
	limit("data", "byteHardLimit", "`SIZE` of the data alone, as ZooKeeper counts it", readSize)
	limit("nodes", "countHardLimit", "`NUMBER` of nodes, with PATH itself", readCount)
	cmd.MarkFlagsOneRequired("total", "data", "nodes")
	return cmd
}

func readSize(text string) (int64, error) { return parse.Size(text) }

func readCount(text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, errors.New("give a number such as 1000, or none")
	}
	return n, nil
}

// set changes some limits of a quota, and creates its missing nodes, in one transaction.
func set(ctx context.Context, c *client.Client, path string, changes numbers) error {
	node := root + path + "/" + limitsName
	text, stat, err := c.Get(ctx, node)
	write := sdk.Op{Kind: sdk.OpSetData, Path: node, Version: stat.Version}
	if errors.Is(err, sdk.CodeNoNode) {
		write = sdk.Op{Kind: sdk.OpCreate, Path: node, ACL: sdk.OpenACL()}
	} else if err != nil {
		return err
	}
	limits := parseNumbers(text)
	maps.Copy(limits, changes)
	maps.DeleteFunc(limits, func(_ string, limit int64) bool { return limit < 0 })
	write.Data = limits.text()

	var ops []sdk.Op
	for missing := root + path + "/" + statsName; missing != root; missing, _ = sdk.SplitPath(missing) {
		_, exists, err := c.Exists(ctx, missing)
		if err != nil {
			return err
		} else if exists {
			break
		}
		ops = append([]sdk.Op{{Kind: sdk.OpCreate, Path: missing, ACL: sdk.OpenACL()}}, ops...)
	}
	_, err = c.Multi(ctx, append(ops, write)...)
	return err
}
