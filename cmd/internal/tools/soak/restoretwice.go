package soak

import (
	"context"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
	"github.com/grove-coordination/grove/sdk/client"
)

// restoreTwice restores one backup twice. From three nodes on, one node at first returns with the data of the first restore.
var restoreTwice = fault{name: "restore-twice", do: (*cluster).save, undo: restoreAgain, whole: true}

// position has the numbers of a cluster that its clients compare.
type position struct {
	ClusterID      uint64
	Zxid, Revision int64
}

// position writes a key, and returns the numbers of that write.
func (c *cluster) position(ctx context.Context) (p position, err error) {
	const key = "/position"
	written := eventually(patience, func() bool {
		err = c.leader().callEtcd(ctx, callTime, func(ctx context.Context, conn etcdConn) error {
			reply, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte(key)})
			p.ClusterID, p.Revision = reply.GetHeader().GetClusterId(), reply.GetHeader().GetRevision()
			return err
		})
		return err == nil
	})
	if !written {
		return p, fmt.Errorf("put %s: %w", key, err)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = readAtEnd(ctx, c.clients(0), func(k *client.Client) error {
		err := k.Sync(ctx, "/soak")
		p.Zxid = k.LastZxid()
		return err
	})
	return p, err
}

func restoreAgain(c *cluster, late *node) error {
	ctx := context.Background()
	if err := c.restore(nil); err != nil {
		return err
	}
	if err := c.awaitRecovery(ctx); err != nil {
		return err
	}
	first, err := c.position(ctx)
	if err != nil {
		return err
	}
	if err := restoreWithLateNode(c, late); err != nil {
		return err
	}
	if err := c.await(ctx); err != nil {
		return err
	}
	second, err := c.position(ctx)
	if err != nil {
		return err
	}
	isNew := second.ClusterID != first.ClusterID && second.Zxid > first.Zxid && second.Revision > first.Revision
	c.whole.report.Note(teams.Restores, isNew, "the first restore reached %+v, and the second one began with %+v", first, second)
	return nil
}

// restoreWithLateNode restores the cluster, but one node only after it has run with its old data for a while.
func restoreWithLateNode(c *cluster, late *node) error {
	if len(c.nodes) < 3 {
		return c.restore(nil)
	}
	if err := c.stopForRestore(); err != nil {
		return err
	}
	if err := c.restoreNodes(slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == late })...); err != nil {
		return err
	}
	if err := c.start(late); err != nil {
		return err
	}
	serves := eventually(5*time.Second, func() bool { return late.Status().Serving })
	c.whole.report.Note(teams.Restores, !serves, "%s served with the data of the first restore", late.ID)
	late.Kill()
	return c.restoreNodes(late)
}
