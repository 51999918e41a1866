package teams

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire"
)

// keeperConn writes with the operations of ClickHouse Keeper, and has watches that fire once.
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
