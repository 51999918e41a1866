package auth

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/grove-coordination/grove/sdk"
)

// putPerms has those of which a put needs one. The cluster knows which.
const putPerms = sdk.PermCreate | sdk.PermWrite

// allowRequest reports whether the caller may make a request. As in etcd, both branches of a transaction count. A request
// that is not listed here needs all rights.
func (r *Rights) allowRequest(request any) bool {
	if !r.Limited() {
		return true
	}
	switch q := request.(type) {
	case *pb.RangeRequest:
		return r.allowReading(q)
	case *pb.PutRequest:
		key := sdk.KeySpan{Start: string(q.GetKey())}
		return r.Allow(key, putPerms) && (r.Allow(key, sdk.PermRead) || !q.GetPrevKv())
	case *pb.DeleteRangeRequest:
		return r.Allow(spanOf(q), sdk.PermDelete) && (!q.GetPrevKv() || r.allowReading(q))
	case *pb.TxnRequest:
		return !slices.ContainsFunc(q.GetCompare(), func(c *pb.Compare) bool { return !r.allowReading(c) }) &&
			!slices.ContainsFunc(q.GetSuccess(), r.refuseOp) && !slices.ContainsFunc(q.GetFailure(), r.refuseOp)
	case *pb.LeaseGrantRequest, *pb.LeaseRevokeRequest, *pb.LeaseKeepAliveRequest, *pb.LeaseTimeToLiveRequest, *pb.LeaseLeasesRequest:
		return r.admitted // see leaseReader
	case *pb.StatusRequest, *pb.MemberListRequest:
		return r.admitted
	case *pb.AlarmRequest:
		return r.Root() || r.admitted && q.GetAction() == pb.AlarmRequest_GET
	case *pb.CompactionRequest, *pb.DefragmentRequest, *pb.SnapshotRequest, *pb.HashRequest, *pb.HashKVRequest, *pb.MoveLeaderRequest:
		return r.Root()
	case *pb.WatchRequest:
		return true // the service refuses each watcher alone
	case *v3lockpb.LockRequest:
		return r.allowChange(contenders(q.GetName()), sdk.PermCreate)
	case *v3lockpb.UnlockRequest:
		return r.Allow(sdk.KeySpan{Start: string(q.GetKey())}, sdk.PermDelete)
	case *v3electionpb.CampaignRequest:
		return r.allowChange(contenders(q.GetName()), sdk.PermCreate)
	case *v3electionpb.ProclaimRequest:
		return r.allowChange(sdk.KeySpan{Start: string(q.GetLeader().GetKey())}, sdk.PermWrite)
	case *v3electionpb.ResignRequest:
		return r.allowChange(sdk.KeySpan{Start: string(q.GetLeader().GetKey())}, sdk.PermDelete)
	case *v3electionpb.LeaderRequest:
		return r.Allow(contenders(q.GetName()), sdk.PermRead)
	}
	return false
}

func contenders(name []byte) sdk.KeySpan { return sdk.KeyPrefix(string(name) + "/") }

type ranged interface {
	GetKey() []byte
	GetRangeEnd() []byte
}

func (r *Rights) allowReading(q ranged) bool { return r.Allow(spanOf(q), sdk.PermRead) }

func spanOf(q ranged) sdk.KeySpan {
	return sdk.KeySpan{Start: string(q.GetKey()), End: string(q.GetRangeEnd())}
}

// allowChange is for a write that depends on the keys, and so also reads them.
func (r *Rights) allowChange(span sdk.KeySpan, perm sdk.Perm) bool {
	return r.Allow(span, sdk.PermRead) && r.Allow(span, perm)
}

func (r *Rights) refuseOp(op *pb.RequestOp) bool {
	switch op := op.GetRequest().(type) {
	case *pb.RequestOp_RequestRange:
		return !r.allowRequest(op.RequestRange)
	case *pb.RequestOp_RequestPut:
		return !r.allowRequest(op.RequestPut)
	case *pb.RequestOp_RequestDeleteRange:
		return !r.allowRequest(op.RequestDeleteRange)
	case *pb.RequestOp_RequestTxn:
		return !r.allowRequest(op.RequestTxn)
	}
	return true
}
