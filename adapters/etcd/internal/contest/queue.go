// Package contest is etcd's Lock and Election services. They use the keys that etcd's Go client uses, so the two exclude
// each other: a contender has the key NAME/LEASE, and the oldest key wins.
package contest

import (
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/events"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// defaultTTL is the time in seconds for which a contender without a lease keeps its key.
const defaultTTL = 60

var errExpired = status.Error(codes.Unknown, "mutex: session is expired")

// Queue lets contenders wait for their turn.
type Queue struct {
	KV      pb.KVServer
	Leases  pb.LeaseServer
	Store   *store.Store
	Cluster *cluster.Monitor
}

// place is the key of a contender.
type place struct {
	key            string
	created, lease int64
}

func prefixOf(name []byte) string { return string(name) + "/" }

// win creates or updates the key of a contender, and waits until it is the oldest. If the client gives up, win deletes the
// key.
func (q *Queue) win(ctx context.Context, name []byte, lease int64, value []byte) (place, *pb.ResponseHeader, error) {
	if err := client.CallOf(ctx).Linger(); err != nil {
		return place{}, nil, err
	}
	if lease == 0 {
		granted, err := q.Leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: defaultTTL})
		if err != nil {
			return place{}, nil, err
		}
		lease = granted.GetID()
	}
	p := place{key: fmt.Sprintf("%s%x", prefixOf(name), lease), lease: lease}
	put, err := q.KV.Put(ctx, &pb.PutRequest{Key: []byte(p.key), Value: value, Lease: lease, PrevKv: true})
	if err != nil {
		return place{}, nil, err
	}
	if p.created = put.GetHeader().GetRevision(); put.GetPrevKv() != nil {
		p.created = put.GetPrevKv().GetCreateRevision()
	}
	revision, err := q.await(ctx, sdk.KeyPrefix(prefixOf(name)), p)
	if err != nil && put.GetPrevKv() == nil { // an older key belongs to another request, which may have won
		_, _ = q.leave(context.WithoutCancel(ctx), p) // otherwise the key goes with its lease
	}
	return p, q.Cluster.Header(revision), err
}

// await waits until a key is the oldest of a span, and returns a revision at which it was.
func (q *Queue) await(ctx context.Context, span sdk.KeySpan, p place) (revision int64, err error) {
	for current := false; ; {
		found, err := q.Store.ReadKeys(ctx, 0, &sdk.KeyTxn{Then: []sdk.KeyStep{
			{Span: sdk.KeySpan{Start: p.key}},
			{Span: span, Query: sdk.KeyQuery{MaxCreated: p.created - 1, SortBy: sdk.KeyCreated, Descending: true, Limit: 1}},
		}})
		if err != nil {
			return 0, store.Failure(err)
		}
		revision = found.Revision
		switch own, ahead := found.Steps[0].Keys, found.Steps[1].Keys; {
		case len(own) == 0 || own[0].Created != p.created:
			return revision, errExpired
		case len(ahead) > 0:
			err = q.awaitChange(ctx, revision, ahead[0].Key, p.key)
		case current:
			return revision, nil
		default: // this member may be cut off, and the own key long gone
			err, current = q.Store.Barrier(ctx), true
		}
		if err != nil {
			return revision, err
		}
	}
}

// awaitChange waits until one of some keys may have changed after a revision.
func (q *Queue) awaitChange(ctx context.Context, after int64, keys ...string) error {
	subscriber := q.Store.Hub.Subscribe()
	defer subscriber.Close()
	for _, key := range keys {
		if _, _, err := subscriber.Watch(ctx, sdk.KeySpan{Start: key}, after+1); err != nil {
			return store.Failure(err)
		}
	}
	for {
		if batch, err := nextBatch(ctx, subscriber); err != nil || len(batch.Events) > 0 || batch.Compacted != 0 {
			return err
		}
	}
}

// nextBatch waits for a batch, which may be empty.
func nextBatch(ctx context.Context, subscriber *events.Subscriber) (events.Batch, error) {
	select {
	case <-subscriber.Wake():
		batch, err := subscriber.Next(ctx)
		return batch, store.Failure(err)
	case <-ctx.Done():
		return events.Batch{}, store.Failure(context.Cause(ctx))
	}
}

// ifHeld returns a transaction that does something only while the key of a contender is the same.
func ifHeld(p place, op *pb.RequestOp) *pb.TxnRequest {
	same := &pb.Compare{Key: []byte(p.key), Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: p.created}}
	return &pb.TxnRequest{Compare: []*pb.Compare{same}, Success: []*pb.RequestOp{op}}
}

func (q *Queue) leave(ctx context.Context, p place) (*pb.TxnResponse, error) {
	remove := &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(p.key)}}
	return q.KV.Txn(ctx, ifHeld(p, &pb.RequestOp{Request: remove}))
}
