// Package contest is etcd's Lock and Election services. They queue as etcd's Go client does, so the two exclude each other:
// a contender has a key that begins with NAME/LEASE, and the oldest key wins. Only the Sweeper starts goroutines.
package contest

import (
	"context"
	"errors"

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
	Sweeper *Sweeper
}

// place is the key of a contender.
type place struct {
	key            string
	created, lease int64
}

func prefixOf(name []byte) string { return string(name) + "/" }

// contender is what a Lock or Campaign call asks for.
type contender struct {
	name, value []byte
	lease       int64
	keepsValue  bool // an existing key keeps its value
}

// win creates or updates the key of a contender, and waits until it is the oldest. If the client gives up, win deletes the
// key. If the member sends the client away, the key keeps its place for a while, for the request that the client repeats.
func (q *Queue) win(ctx context.Context, c contender) (place, *pb.ResponseHeader, error) {
	if err := client.CallOf(ctx).Linger(); err != nil {
		return place{}, nil, err
	}
	lease, repeatable := c.lease, c.lease != 0
	if lease == 0 {
		granted, err := q.Leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: defaultTTL})
		if err != nil {
			return place{}, nil, err
		}
		lease = granted.GetID()
	}
	names := keyNames{base: baseKey(c.name, lease)}
	for {
		r := request{Queue: q, place: place{lease: lease}, repeatable: repeatable, contenders: sdk.KeyPrefix(prefixOf(c.name))}
		if err := r.enter(ctx, names, c); err != nil {
			return place{}, nil, err
		}
		revision, err := r.await(ctx)
		stays := false
		switch {
		case errors.Is(err, errOvertaken):
			continue
		case err == nil:
		case repeatable && errors.Is(context.Cause(ctx), sdk.ErrNotServing):
			stays = true
		default:
			failure := r.withdraw(context.WithoutCancel(ctx))
			stays = status.Code(failure) == codes.Unavailable
		}
		if stays {
			q.Sweeper.add(ctx, r.withdrawLate)
		}
		return r.place, q.Cluster.Header(revision), err
	}
}

// latest returns the keys of some reads as the cluster has them while the client still waits. A write that depends on the
// result does no harm if it is late, when the client has repeated its request at another member and has used the key again.
func (q *Queue) latest(ctx context.Context, reads ...sdk.KeyStep) (keys []sdk.Key, _ error) {
	if err := q.Store.Barrier(ctx); err != nil {
		return nil, err
	}
	found, err := q.Store.ReadKeys(ctx, 0, &sdk.KeyTxn{Then: reads})
	if err == nil {
		err = q.Cluster.Stalls.Abandoned(ctx)
	}
	if err != nil {
		return nil, store.Failure(err)
	}
	for _, step := range found.Steps {
		keys = append(keys, step.Keys...)
	}
	return keys, nil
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

// when returns a transaction that does something only if all conditions hold.
func when(op *pb.RequestOp, conditions ...*pb.Compare) *pb.TxnRequest {
	return &pb.TxnRequest{Compare: conditions, Success: []*pb.RequestOp{op}}
}

func createdAt(p place) *pb.Compare {
	return &pb.Compare{Key: []byte(p.key), Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: p.created}}
}

// createdBefore returns the condition that all keys of a span are older than a revision.
func createdBefore(span sdk.KeySpan, revision int64) *pb.Compare {
	condition := createdAt(place{key: span.Start, created: revision})
	condition.RangeEnd, condition.Result = []byte(span.End), pb.Compare_LESS
	return condition
}

func modifiedAt(key string, revision int64) *pb.Compare {
	return &pb.Compare{Key: []byte(key), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}
}

func putOp(put *pb.PutRequest) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
}

func deleteOp(key string) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key)}}}
}
