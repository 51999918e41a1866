// Package maintenance is etcd's Maintenance service, and the pages for probes. The guard has decided who may call.
// The package has no goroutine.
package maintenance

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// Service implements pb.MaintenanceServer, without Downgrade.
type Service struct {
	pb.UnimplementedMaintenanceServer
	Host    sdk.Host
	Monitor *cluster.Monitor
	Store   *store.Store
	Log     *slog.Logger

	snapshots atomic.Int32 // that clients are reading
}

func (s *Service) header() *pb.ResponseHeader { return s.Monitor.Header(s.Store.Revision()) }

// Facts is the state of a member, in etcd's terms.
type Facts struct {
	sdk.Status
	Measures sdk.Measures
	Keys     sdk.KeyStatus

	Size  int64 // of the keys, their earlier revisions and the root; never 0, because etcdctl divides by it
	Quota int64 // the size at which the cluster would accept only deletes; 0 if that is not known
}

// Facts returns the state of this member. It needs no leader.
func (s *Service) Facts(ctx context.Context) (f Facts, err error) {
	if f.Status, err = s.Host.Status(ctx); err != nil {
		return f, store.Failure(err)
	}
	if f.Measures, err = s.Monitor.Measure(ctx); err != nil {
		return f, store.Failure(err)
	}
	if f.Keys, err = s.Store.Status(ctx); err != nil {
		return f, err
	}
	if f.Size = f.Keys.Bytes + f.Keys.HistoryBytes + int64(len(s.Store.Root)+len(f.Keys.Data)); f.Measures.Room >= 0 {
		f.Quota = f.Size + f.Measures.Room
	}
	return f, nil
}

// Status implements pb.MaintenanceServer. Programs compare the errors, so Grove's reasons come as further ones.
func (s *Service) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	f, err := s.Facts(ctx)
	if err != nil {
		return nil, err
	}
	response := &pb.StatusResponse{
		Header: s.Monitor.Header(f.Keys.Revision), Version: cluster.Version, StorageVersion: cluster.Version,
		DbSize: f.Size, DbSizeInUse: f.Size, DbSizeQuota: f.Quota, IsLearner: f.Role == sdk.RoleObserver,
		RaftTerm: f.Term, RaftIndex: f.Measures.Committed, RaftAppliedIndex: f.Measures.Applied, DowngradeInfo: new(pb.DowngradeInfo),
	}
	if response.Header.RaftTerm = f.Term; f.Serving {
		response.Leader = cluster.ID(f.Leader)
	} else {
		response.Errors = []string{rpctypes.ErrorDesc(rpctypes.ErrGRPCNoLeader), f.Why}
	}
	for _, alarm := range f.alarms() {
		if response.Errors = append(response.Errors, alarm.String()); alarm.reason != f.Why {
			response.Errors = append(response.Errors, alarm.reason)
		}
	}
	return response, nil
}

// MoveLeader implements pb.MaintenanceServer.
func (s *Service) MoveLeader(ctx context.Context, r *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	state, err := s.Host.Status(ctx)
	if err != nil {
		return nil, store.Failure(err)
	}
	target := ""
	for _, m := range state.Members {
		if cluster.ID(m.ID) == r.GetTargetID() {
			target = m.ID
		}
	}
	switch err := s.Host.MoveLeader(ctx, sdk.Operator{Identities: auth.CallerOf(ctx).Identities()}, target); {
	case errors.Is(err, sdk.ErrNotServing):
		return nil, rpctypes.ErrGRPCNotLeader
	case errors.Is(err, sdk.CodeBadArguments):
		return nil, rpctypes.ErrGRPCBadLeaderTransferee
	case err != nil: // a client would repeat the request after Unavailable
		return nil, status.Error(codes.Unknown, "etcdserver: the leader transfer has failed: "+err.Error())
	}
	return &pb.MoveLeaderResponse{Header: s.header()}, nil
}
