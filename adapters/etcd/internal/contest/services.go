package contest

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/kv"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// Clients know these errors by their texts.
var (
	errNoLeaderKey = status.Error(codes.Unknown, `"leader" field must be provided`)
	errNotLeader   = status.Error(codes.Unknown, "election: not leader")
	errNoLeader    = status.Error(codes.Unknown, "election: no leader")
)

// Locks implements v3lockpb.LockServer.
type Locks struct {
	v3lockpb.UnimplementedLockServer
	*Queue
}

// Lock implements v3lockpb.LockServer.
func (l Locks) Lock(ctx context.Context, r *v3lockpb.LockRequest) (*v3lockpb.LockResponse, error) {
	p, header, err := l.win(ctx, contender{name: r.GetName(), lease: r.GetLease(), keepsValue: true})
	if err != nil {
		return nil, err
	}
	return &v3lockpb.LockResponse{Header: header, Key: []byte(p.key)}, nil
}

// Unlock implements v3lockpb.LockServer. It deletes only the hold that it finds while its client waits, so a delay after
// that cannot end the next hold of the lease.
func (l Locks) Unlock(ctx context.Context, r *v3lockpb.UnlockRequest) (*v3lockpb.UnlockResponse, error) {
	held, err := l.holdOf(ctx, string(r.GetKey()))
	if err != nil {
		return nil, err
	}
	unlock := when(deleteOp(held.key))
	if auth.CallerOf(ctx).Rights().Allow(sdk.KeySpan{Start: held.key}, sdk.PermRead) { // a client that locks may read
		unlock = when(deleteOp(held.key), createdAt(held))
	}
	deleted, err := l.KV.Txn(ctx, unlock)
	if err != nil {
		return nil, err
	}
	return &v3lockpb.UnlockResponse{Header: deleted.GetHeader()}, nil
}

// holdOf returns the key that an Unlock means. NAME/LEASE also means a key NAME/LEASE-hold-… from below feature level 6.
func (l Locks) holdOf(ctx context.Context, key string) (place, error) {
	if key == "" {
		return place{}, rpctypes.ErrGRPCEmptyKey
	}
	holds := sdk.KeyStep{Span: sdk.KeyPrefix(key + holdMark), Query: sdk.KeyQuery{Limit: searchedKeys, NoData: true}}
	found, err := l.latest(ctx, sdk.KeyStep{Span: sdk.KeySpan{Start: key}}, holds)
	for _, held := range found {
		if belongsTo(held.Key, key) && auth.CallerOf(ctx).Rights().Allow(sdk.KeySpan{Start: held.Key}, sdk.PermDelete) {
			return place{key: held.Key, created: held.Created}, nil
		}
	}
	return place{key: key}, err
}

// Elections implements v3electionpb.ElectionServer.
type Elections struct {
	v3electionpb.UnimplementedElectionServer
	*Queue
}

// Campaign implements v3electionpb.ElectionServer.
func (e Elections) Campaign(ctx context.Context, r *v3electionpb.CampaignRequest) (*v3electionpb.CampaignResponse, error) {
	p, header, err := e.win(ctx, contender{name: r.GetName(), value: r.GetValue(), lease: r.GetLease()})
	if err != nil {
		return nil, err
	}
	leader := &v3electionpb.LeaderKey{Name: r.GetName(), Key: []byte(p.key), Rev: p.created, Lease: p.lease}
	return &v3electionpb.CampaignResponse{Header: header, Leader: leader}, nil
}

func placeOf(leader *v3electionpb.LeaderKey) place {
	return place{key: string(leader.GetKey()), created: leader.GetRev(), lease: leader.GetLease()}
}

// Proclaim implements v3electionpb.ElectionServer.
func (e Elections) Proclaim(ctx context.Context, r *v3electionpb.ProclaimRequest) (*v3electionpb.ProclaimResponse, error) {
	if r.GetLeader() == nil {
		return nil, errNoLeaderKey
	}
	p := placeOf(r.GetLeader())
	if p.created <= 0 { // the compare would hold for a missing key
		return nil, errNotLeader
	}
	put := putOp(&pb.PutRequest{Key: []byte(p.key), Value: r.GetValue(), IgnoreLease: true})
	for {
		held, err := e.latest(ctx, sdk.KeyStep{Span: sdk.KeySpan{Start: p.key}})
		if err != nil {
			return nil, err
		}
		if len(held) == 0 || held[0].Created != p.created {
			return nil, errNotLeader
		}
		done, err := e.KV.Txn(ctx, when(put, modifiedAt(p.key, held[0].Modified)))
		if err != nil {
			return nil, err
		}
		if done.GetSucceeded() {
			return &v3electionpb.ProclaimResponse{Header: done.GetHeader()}, nil
		}
	}
}

// Resign implements v3electionpb.ElectionServer.
func (e Elections) Resign(ctx context.Context, r *v3electionpb.ResignRequest) (*v3electionpb.ResignResponse, error) {
	if r.GetLeader() == nil {
		return nil, errNoLeaderKey
	}
	p := placeOf(r.GetLeader())
	done, err := e.KV.Txn(ctx, when(deleteOp(p.key), createdAt(p)))
	if err != nil {
		return nil, err
	}
	return &v3electionpb.ResignResponse{Header: done.GetHeader()}, nil
}

// Leader implements v3electionpb.ElectionServer.
func (e Elections) Leader(ctx context.Context, r *v3electionpb.LeaderRequest) (*v3electionpb.LeaderResponse, error) {
	if err := e.Store.Barrier(ctx); err != nil {
		return nil, err
	}
	response, err := e.leaderAt(ctx, r, 0)
	if err == nil && response.GetKv() == nil {
		return nil, errNoLeader
	}
	return response, err
}

// leaderAt returns the oldest key of an election at a revision. It takes the newest revision for 0, and the oldest one that
// the member has for a compacted one.
func (e Elections) leaderAt(ctx context.Context, r *v3electionpb.LeaderRequest, revision int64) (*v3electionpb.LeaderResponse, error) {
	oldest := sdk.KeyStep{Span: sdk.KeyPrefix(prefixOf(r.GetName())), Query: sdk.KeyQuery{SortBy: sdk.KeyCreated, Limit: 1}}
	found, err := e.Store.ReadKeys(ctx, revision, &sdk.KeyTxn{Then: []sdk.KeyStep{oldest}})
	if compacted, ok := errors.AsType[*sdk.KeysCompactedError](err); ok && compacted.Floor > revision {
		return e.leaderAt(ctx, r, compacted.Floor)
	}
	if err != nil {
		return nil, store.Failure(err)
	}
	response := &v3electionpb.LeaderResponse{Header: e.Cluster.Header(found.Revision)}
	if keys := found.Steps[0].Keys; len(keys) > 0 {
		response.Kv = kv.Message(&keys[0])
	}
	return response, nil
}

// Observe implements v3electionpb.ElectionServer.
func (e Elections) Observe(r *v3electionpb.LeaderRequest, stream grpc.ServerStreamingServer[v3electionpb.LeaderResponse]) error {
	ctx := stream.Context()
	if err := e.Store.Barrier(ctx); err != nil {
		return err
	}
	subscriber := e.Store.Hub.Subscribe()
	defer subscriber.Close()
	_, start, err := subscriber.Watch(ctx, sdk.KeyPrefix(prefixOf(r.GetName())), 0)
	if err != nil {
		return store.Failure(err)
	}
	var last *v3electionpb.LeaderResponse
	for revisions := []int64{start}; ; {
		for _, revision := range revisions {
			now, err := e.leaderAt(ctx, r, revision)
			if err != nil {
				return err
			}
			if now.GetKv() == nil || now.GetKv().GetModRevision() == last.GetKv().GetModRevision() && string(now.Kv.Key) == string(last.Kv.Key) {
				continue
			}
			if err := stream.Send(now); err != nil {
				return err
			}
			last = now
		}
		batch, err := nextBatch(ctx, subscriber)
		if err != nil {
			return err
		}
		if revisions = revisions[:0]; batch.Compacted != 0 {
			return rpctypes.ErrGRPCCompacted
		}
		for _, event := range batch.Events {
			revisions = append(revisions, event.Key.Modified)
		}
	}
}
