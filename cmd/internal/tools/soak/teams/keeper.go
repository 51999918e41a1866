package teams

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// keeperConn reads and writes with the operations of ClickHouse Keeper, and has watches that fire once.
type keeperConn struct{ zooKeeperConn }

func openKeeper(ctx context.Context, l login) (conn, error) {
	k, err := dialZooKeeper(ctx, l)
	if err != nil {
		return nil, err
	}
	c := keeperConn{zooKeeperConn{k}}
	if _, _, err := k.Get(ctx, wire.KeeperFlagsPath); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c keeperConn) put(ctx context.Context, node string, data []byte) error {
	_, err := c.Multi(ctx,
		sdk.Op{Kind: sdk.OpCheckNotExists, Path: node + "/absent", Version: sdk.AnyVersion},
		sdk.Op{Kind: sdk.OpCreateIfNotExists, Path: node, Data: data, ACL: sdk.OpenACL()},
		sdk.Op{Kind: sdk.OpSetData, Path: node, Data: data, Version: sdk.AnyVersion})
	return err
}

// get takes the data from a list of the node's parent.
func (c keeperConn) get(ctx context.Context, node string) ([]byte, error) {
	list, err := c.Do(ctx, sdk.Op{Kind: sdk.OpListWithData, Path: path.Dir(node), WithStats: true, WithData: true})
	if i := slices.Index(list.Children, path.Base(node)); i >= 0 {
		return list.Details.Data[i], nil
	}
	if errors.Is(err, sdk.CodeNoNode) {
		return nil, nil
	}
	return nil, err
}

// search implements searcher.
func (c keeperConn) search(ctx context.Context, node string) (found []string, err error) {
	reply, err := c.Do(ctx, sdk.Op{Kind: sdk.OpKeeperMultiRead, Ops: []sdk.Op{
		{Kind: sdk.OpGetData, Path: node},
		{Kind: sdk.OpFilteredList, Path: path.Dir(node), Filter: sdk.PersistentChildren},
		{Kind: sdk.OpListWithData, Path: path.Dir(node), WithStats: true, WithData: true},
		{Kind: sdk.OpListRecursive, Path: path.Dir(node), Limit: 256},
	}})
	for _, read := range reply.Multi {
		if len(read.Data) > 0 || slices.Contains(read.Children, path.Base(node)) || slices.Contains(read.Children, node) {
			found = append(found, read.Kind.String())
		}
	}
	return found, err
}

func (c keeperConn) watch(ctx context.Context, node string, seen func([]byte)) error {
	ctx, cancel := c.whileConnected(ctx)
	defer cancel()
	for {
		data, _, next, err := c.GetW(ctx, node)
		if err != nil {
			return err
		}
		seen(nil)
		seen(data)
		if _, err := c.AwaitWatch(ctx, next); err != nil {
			return err
		}
	}
}
