// Package quota has the command that sets, lists and deletes quotas. It writes the nodes that zkCli.sh writes, so both can
// work on the same quota.
package quota

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// The quota of /a is the nodes limitsName and statsName below root + "/a".
const (
	root       = sdk.ZooKeeperRoot + "/quota"
	limitsName = "zookeeper_limits"
	statsName  = "zookeeper_stats"
)

// Command returns 'grove quota'.
func Command(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{Use: "quota", Short: "Limit what clients can store in a subtree"},
		setCommand(env), listCommand(env), deleteCommand(env))
}

// numbers holds the keys and values of a limits node or a stats node.
type numbers map[string]int64

// parseNumbers reads a text such as "count=5,bytes=-1=;byteHardLimit=1000". It leaves out what is negative or no number.
func parseNumbers(text []byte) numbers {
	n := numbers{}
	for pair := range strings.FieldsFuncSeq(string(text), func(r rune) bool { return r == ',' || r == ';' }) {
		key, value, _ := strings.Cut(pair, "=")
		if number, err := strconv.ParseInt(strings.TrimSuffix(value, "="), 10, 64); err == nil && number >= 0 {
			n[key] = number
		}
	}
	return n
}

// text returns the numbers as ZooKeeper writes them. Its older clients need count and bytes first, and the sign behind them.
func (n numbers) text() []byte {
	all := numbers{"count": -1, "bytes": -1}
	maps.Copy(all, n)
	text, separator := fmt.Appendf(nil, "count=%d,bytes=%d", all["count"], all["bytes"]), "=;"
	for _, key := range slices.Sorted(maps.Keys(n)) {
		if key != "count" && key != "bytes" {
			text, separator = fmt.Appendf(text, "%s%s=%d", separator, key, n[key]), ";"
		}
	}
	return text
}

// checkPath accepts one argument, which is a path that can have a quota.
func checkPath(cmd *cobra.Command, args []string) error {
	if err := cli.RangeArgs(1, 1)(cmd, args); err != nil {
		return err
	}
	path := args[0]
	if err := sdk.ValidatePath(path); err != nil {
		return fmt.Errorf("%q: %w", path, err)
	}
	if path == "/" || sdk.Below(path, sdk.ZooKeeperRoot) || strings.Contains(path+"/", "/"+limitsName+"/") ||
		strings.Contains(path+"/", "/"+statsName+"/") {
		return fmt.Errorf("%s cannot have a quota", path)
	}
	return nil
}

func deleteCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "delete PATH", Short: "Delete the quota of a subtree", Args: checkPath,
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error { return remove(ctx, c, args[0]) }),
	}
}

// remove deletes a quota, and the nodes above it that no other quota needs.
func remove(ctx context.Context, c *client.Client, path string) error {
	err := c.Delete(ctx, root+path+"/"+limitsName, sdk.AnyVersion)
	if errors.Is(err, sdk.CodeNoNode) {
		return fmt.Errorf("%s has no quota", path)
	} else if err != nil {
		return err
	}
	for node := root + path + "/" + statsName; err == nil && node != root; node, _ = sdk.SplitPath(node) {
		if err = c.Delete(ctx, node, sdk.AnyVersion); errors.Is(err, sdk.CodeNoNode) {
			err = nil
		}
	}
	if errors.Is(err, sdk.CodeNotEmpty) || errors.Is(err, sdk.CodeNoAuth) { // the node belongs to others too
		return nil
	}
	return err
}
