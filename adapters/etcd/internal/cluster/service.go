package cluster

import (
	"context"
	"maps"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/mirror"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// Version is the release of etcd whose API the frontend follows. Clients choose features by it.
const Version = "3.7.0"

// Service implements pb.ClusterServer and pb.MaintenanceServer, without the requests that change or copy a cluster.
type Service struct {
	pb.UnimplementedClusterServer
	pb.UnimplementedMaintenanceServer
	Monitor *Monitor
	Store   *store.Store
	URL     string // of this member, for etcd's clients
}

// Announce stores the URL of this member for the others, and removes those of former members. It returns the root.
func (s *Service) Announce(ctx context.Context) (seen store.Root, err error) {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	err = s.Store.Update(ctx, func(root *store.Root) error {
		seen = *root
		state, err := s.Monitor.host.Status(ctx)
		if err != nil {
			return store.Failure(err)
		}
		urls := map[string]string{state.NodeID: s.URL}
		for id, url := range root.Members {
			if id != state.NodeID && slices.ContainsFunc(state.Members, func(m sdk.Member) bool { return m.ID == id }) {
				urls[id] = url
			}
		}
		if maps.Equal(urls, root.Members) {
			return store.ErrUnchanged
		}
		root.Members = urls
		return nil
	})
	return seen, err
}

// MemberList implements pb.ClusterServer. A member that has never run the frontend has no client URL.
func (s *Service) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if r.GetLinearizable() {
		ctx, cancel := context.WithTimeout(ctx, store.Timeout)
		defer cancel()
		if _, err := s.Store.Sync(ctx); err != nil {
			return nil, err
		}
	}
	state, err := s.Monitor.host.Status(ctx)
	if err != nil {
		return nil, store.Failure(err)
	}
	urls, response := s.Store.Shared().Members, &pb.MemberListResponse{Header: s.header()}
	for _, m := range state.Members {
		member := &pb.Member{ID: idOf(m.ID), Name: m.ID, PeerURLs: []string{"grove://" + m.Addr}, IsLearner: m.Observer}
		if m.ID == state.NodeID {
			member.ClientURLs = []string{s.URL}
		} else if url := urls[m.ID]; url != "" {
			member.ClientURLs = []string{url}
		}
		response.Members = append(response.Members, member)
	}
	return response, nil
}

func (s *Service) header() *pb.ResponseHeader { return s.Monitor.Header(s.Store.Mirror.Revision()) }

// Status implements pb.MaintenanceServer. The sizes are those of the mirror, and the raft index is the zxid.
func (s *Service) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	state, err := s.Monitor.host.Status(ctx)
	if err != nil {
		return nil, store.Failure(err)
	}
	var usage mirror.Usage
	s.Store.Mirror.Read(func(view mirror.View) { usage = view.Usage() })
	response := &pb.StatusResponse{
		Header: s.header(), Version: Version, StorageVersion: Version, DowngradeInfo: new(pb.DowngradeInfo),
		DbSize: usage.Bytes + usage.History, DbSizeInUse: usage.Bytes + usage.History, IsLearner: state.Role == sdk.RoleObserver,
		Leader: idOf(state.Leader), RaftTerm: state.Term, RaftIndex: uint64(state.Zxid), RaftAppliedIndex: uint64(state.Zxid),
	}
	if !state.Serving {
		response.Errors = append(response.Errors, "etcdserver: no leader: "+state.Why)
	}
	if shortage := state.Shortage(); shortage != "" {
		response.Errors = append(response.Errors, shortage)
	}
	return response, nil
}

// Alarm implements pb.MaintenanceServer. It lists NOSPACE while the cluster accepts only deletes. That ends by itself.
func (s *Service) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if r.GetAction() != pb.AlarmRequest_GET {
		return nil, status.Error(codes.Unimplemented, "etcdserver: alarms begin and end by themselves")
	}
	state, err := s.Monitor.host.Status(ctx)
	if err != nil {
		return nil, store.Failure(err)
	}
	response := &pb.AlarmResponse{Header: s.header()}
	if state.Shortage() != "" && r.GetAlarm() != pb.AlarmType_CORRUPT {
		response.Alarms = []*pb.AlarmMember{{MemberID: s.Monitor.memberID, Alarm: pb.AlarmType_NOSPACE}}
	}
	return response, nil
}

// Defragment implements pb.MaintenanceServer. There is nothing to do.
func (s *Service) Defragment(context.Context, *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	return &pb.DefragmentResponse{Header: s.header()}, nil
}
