package nodes

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func putCommand(env *cli.Env) *cobra.Command {
	var withStat bool
	var data *nodeData
	cmd := &cobra.Command{
		Use:   "put PATH DATA",
		Short: "Create a node with its parents, or replace its data",
		Long: "Create a node with its missing parents, or replace its data, in one transaction. New nodes get the ACL of their parent.\n" +
			"An existing node keeps its ACL, its children and its lifetime.\n" + dataHelp,
		Example: "  grove put /shop/price 10\n  grove put /shop/config/app.json --file app.json",
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			stat, err := put(ctx, c, args[0], data.data)
			if errors.Is(err, sdk.CodeUnimplemented) {
				return fmt.Errorf("%w; ZooKeeper has no put, so use create or set", err)
			}
			if err != nil {
				return data.explain(err)
			}
			return printChanged(env.Out, args[0], stat, withStat)
		}),
	}
	data = fileFlag(env, cmd, true)
	statFlag(cmd, &withStat)
	return cmd
}

// put writes a node. Rules judge empty data too, unless the node is a parent or the client may not read it.
func put(ctx context.Context, c *client.Client, path string, data []byte) (sdk.Stat, error) {
	op := sdk.Op{Kind: sdk.OpPut, Path: path, Data: data, Lease: sdk.KeepLease}
	if len(data) == 0 {
		_, stat, err := c.Get(ctx, path)
		if stat.NumChildren == 0 && !errors.Is(err, sdk.CodeNoAuth) {
			return putEmpty(ctx, c, op)
		}
	}
	result, err := c.Do(ctx, op)
	return result.Stat, err
}

func putEmpty(ctx context.Context, c *client.Client, op sdk.Op) (sdk.Stat, error) {
	results, err := c.Multi(ctx, op, dirimport.EmptyIsValue(op.Path))
	if refusal, ok := errors.AsType[*sdk.Refusal](err); ok {
		err = fmt.Errorf("put %s: %w", op.Path, refusal)
	}
	if err != nil {
		return sdk.Stat{}, err
	}
	return results[0].Stat, nil
}
