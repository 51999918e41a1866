package teams

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const bulkBatch = 500 // nodes of one transaction

// Deletion is a small request that deletes many nodes.
type Deletion string

// The deletions.
const (
	ByPrefix  Deletion = "prefix"  // etcd's range, which covers the whole quota of a space
	ByKeeper  Deletion = "keeper"  // Keeper's removeRecursive
	ByHTTP    Deletion = "http"    // a recursive delete
	ByLease   Deletion = "lease"   // the end of a lease
	BySession Deletion = "session" // the end of a session
)

// bulk is a large subtree, and the session that fills it.
type bulk struct {
	*client.Client
	team  *team
	root  string
	way   Deletion
	lease int64
}

// DeleteMany lets a team fill a subtree, and delete it with one request.
func (ts *Teams) DeleteMany(way Deletion) error {
	t := ts.next()
	b := &bulk{team: t, root: t.root() + "/bulk", way: way}
	err := retry(func(ctx context.Context) (err error) {
		b.Client, err = dialZooKeeper(ctx, t.login(withToken))
		return err
	})
	if err != nil {
		return err
	}
	defer func() { _ = b.Close() }() // the session may have ended
	if err := b.fill(); err != nil {
		return fmt.Errorf("fill %s: %w", b.root, err)
	}
	if err := b.retry(b.delete); err != nil {
		return fmt.Errorf("delete %s: %w", b.root, err)
	}
	return ts.run(t.asOwner("create", "-p", b.root), t.asOwner("delete", b.root)) // fails while a child is left
}

// retry repeats an attempt, with a new session if the last one has ended.
func (b *bulk) retry(attempt func(context.Context) error) error {
	return retry(func(ctx context.Context) error {
		if b.Err() != nil {
			k, err := dialZooKeeper(ctx, b.team.login(withToken))
			if err != nil {
				return err
			}
			b.Client = k
		}
		return attempt(ctx)
	})
}

func (b *bulk) fill() error {
	if err := b.retry(b.prepare); err != nil {
		return err
	}
	nodes := b.team.all.BulkNodes
	if b.way != ByPrefix {
		nodes = min(nodes/4, sdk.MaxTransactionNodes-1)
	}
	for first := 0; first+bulkBatch <= nodes; first += bulkBatch {
		if b.team.all.stopped() {
			return nil
		}
		if err := b.retry(func(ctx context.Context) error { return b.add(ctx, first, bulkBatch) }); err != nil {
			return err
		}
	}
	if b.way != ByPrefix {
		return nil
	}
	return b.retry(func(ctx context.Context) error {
		answer := b.add(ctx, nodes, 2*bulkBatch)
		if err := overQuota.unexpected(answer); err != nil {
			return err
		}
		b.team.all.Report.Note(Rules, answer != nil, "%s has more nodes than its quota", b.team.name)
		return nil
	})
}

func (b *bulk) prepare(ctx context.Context) error {
	if _, err := b.Do(ctx, sdk.Op{Kind: sdk.OpPut, Path: b.root}); err != nil || b.way != ByLease {
		return err
	}
	granted, err := b.Do(ctx, sdk.Op{Kind: sdk.OpGrantLease, TTL: time.Hour.Milliseconds()})
	if err == nil {
		b.lease = granted.Attributes.Lease
	}
	return err
}

// add creates nodes in one transaction. It can be repeated.
func (b *bulk) add(ctx context.Context, first, nodes int) error {
	ops := make([]sdk.Op, nodes)
	for i := range ops {
		ops[i] = sdk.Op{Kind: sdk.OpPut, Path: fmt.Sprintf("%s/%08d", b.root, first+i), Data: []byte("twenty bytes of data"), Lease: b.lease}
		if b.way == BySession {
			ops[i].Kind, ops[i].Mode, ops[i].ACL = sdk.OpCreate, sdk.ModeEphemeral, sdk.OpenACL()
		}
	}
	_, err := b.Multi(ctx, ops...)
	if errors.Is(err, sdk.CodeNodeExists) {
		return nil
	}
	return err
}

// delete sends the one request. It can be repeated.
func (b *bulk) delete(ctx context.Context) (err error) {
	switch b.way {
	case ByPrefix:
		var c *etcdConn
		if c, err = dialEtcd(ctx, b.team.login(withToken)); err == nil {
			defer c.close()
			err = c.deleteBelow(ctx, b.root)
		}
	case ByKeeper:
		if _, _, err = b.Get(ctx, wire.KeeperFlagsPath); err == nil {
			_, err = b.Multi(ctx, sdk.Op{Kind: sdk.OpRemoveRecursive, Path: b.root, Limit: sdk.MaxTransactionNodes})
		}
	case ByHTTP:
		c := newHTTPConn(b.team.login(withToken))
		defer c.close()
		_, err = c.call(ctx, http.MethodDelete, "/node?recursive=true&path="+b.root, nil)
	case ByLease:
		_, err = b.Do(ctx, sdk.Op{Kind: sdk.OpRevokeLease, Lease: b.lease})
	case BySession:
		_ = b.Close() // or the session expires
	}
	if errors.Is(err, sdk.CodeNoNode) || errors.Is(err, sdk.CodeNoLease) {
		return nil
	}
	return err
}
