package etcd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/sdk"
)

// errRepeat makes etcd's Go client send a request to its next address, even a write. The client compares the text.
var errRepeat = status.Error(codes.Unavailable, "there is no connection available")

// redirector sends calls to the other members during an outage. The port stays open for operators and probes.
type redirector struct {
	outages   *sdk.OutageSignal
	hasLeader func() bool // is false during an election too
}

func requiresLeader(ctx context.Context) bool {
	return slices.Contains(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey), rpctypes.MetadataHasLeader)
}

func isGoClient(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey)) > 0
}

// isForOperators reports whether an operator or a probe needs a method at this very member.
func isForOperators(method string) bool {
	return strings.HasPrefix(method, "/etcdserverpb.Maintenance/") || strings.HasPrefix(method, "/grpc.health.") ||
		method == pb.Cluster_MemberList_FullMethodName || method == pb.Auth_Authenticate_FullMethodName
}

// isWithheld reports whether a method for operators would read the data of a retired member.
func isWithheld(outage sdk.Outage, method string) bool {
	return outage == sdk.OutageRetired && (method == pb.Maintenance_Snapshot_FullMethodName ||
		method == pb.Maintenance_Hash_FullMethodName || method == pb.Maintenance_HashKV_FullMethodName)
}

// streamEnd returns the error that ends a stream. Clients open it again, except a watch after "no leader".
func streamEnd(ctx context.Context, method string, outage sdk.Outage) error {
	if outage.Leaderless() && (requiresLeader(ctx) || method == pb.Lease_LeaseKeepAlive_FullMethodName) {
		return rpctypes.ErrGRPCNoLeader
	}
	return unavailable(outage)
}

func unavailable(outage sdk.Outage) error {
	return status.Error(codes.Unavailable, "etcdserver: "+outage.Error())
}

// refusal returns the error for a request that is safe to repeat. Clients repeat a read after any of these errors.
func refusal(ctx context.Context, request any, outage sdk.Outage) error {
	switch _, reads := request.(*pb.RangeRequest); {
	case !reads && isGoClient(ctx) && !(outage.Leaderless() && requiresLeader(ctx)):
		return errRepeat
	case outage.Leaderless():
		return rpctypes.ErrGRPCNoLeader
	}
	return unavailable(outage)
}

// answers reports whether a member answers a request in a state.
func answers(outage sdk.Outage, method string, request any) bool {
	if isWithheld(outage, method) {
		return false
	}
	read, _ := request.(*pb.RangeRequest)
	return outage == sdk.NoOutage || outage == sdk.OutageStopping || isForOperators(method) || outage.Leaderless() && read.GetSerializable()
}

func (r redirector) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if outage, _ := r.outages.Current(); !answers(outage, info.FullMethod, request) {
		return nil, refusal(ctx, request, outage)
	}
	if !r.hasLeader() && requiresLeader(ctx) {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	switch request.(type) {
	case *v3lockpb.LockRequest, *v3electionpb.CampaignRequest:
		return r.wait(ctx, request, handle)
	}
	response, err := handle(ctx, request)
	if !errors.Is(err, rpctypes.ErrGRPCNoLeader) {
		return response, err
	}
	outage, _ := r.outages.Current() // it has begun during the call, or is about to
	_, logsIn := request.(*pb.AuthenticateRequest)
	if hadNoEffect(ctx, info.FullMethod) || logsIn && outage == sdk.OutageStopping { // the Go client logs in for each stream
		return nil, refusal(ctx, request, cmp.Or(outage, sdk.OutageCutOff))
	}
	return response, err
}

// hadNoEffect reports whether a call is known to have changed nothing. These services write only through the store.
func hadNoEffect(ctx context.Context, method string) bool {
	return (strings.HasPrefix(method, "/etcdserverpb.KV/") || strings.HasPrefix(method, "/etcdserverpb.Lease/")) &&
		!client.CallOf(ctx).Wrote.Load()
}

// wait handles a request for a lock or a leadership until an outage begins.
func (r redirector) wait(ctx context.Context, request any, handle grpc.UnaryHandler) (any, error) {
	serving, cancel := r.outages.WhileServing(ctx)
	defer cancel()
	response, err := handle(serving, request)
	if outage, ok := errors.AsType[sdk.Outage](context.Cause(serving)); ok && err != nil {
		return nil, refusal(ctx, request, outage)
	}
	return response, err
}

func (r redirector) stream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	if outage, _ := r.outages.Current(); isForOperators(info.FullMethod) && !isWithheld(outage, info.FullMethod) {
		return handle(service, stream)
	}
	serving, cancel := r.outages.WhileServing(stream.Context())
	defer cancel()
	err := serving.Err()
	if err == nil {
		err = handle(service, streamWithContext{stream, serving})
	}
	if outage, ok := errors.AsType[sdk.Outage](context.Cause(serving)); ok && err != nil {
		return streamEnd(serving, info.FullMethod, outage)
	}
	if errors.Is(err, rpctypes.ErrGRPCNoLeader) { // the handler has noticed it first
		return streamEnd(serving, info.FullMethod, sdk.OutageCutOff)
	}
	return err
}

// reportHealth shows the outages in gRPC's health service, until ctx ends.
func reportHealth(ctx context.Context, outages *sdk.OutageSignal, to *health.Server) {
	for {
		outage, changed := outages.Current()
		state := grpc_health_v1.HealthCheckResponse_SERVING
		if outage != sdk.NoOutage {
			state = grpc_health_v1.HealthCheckResponse_NOT_SERVING
		}
		to.SetServingStatus("", state)
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
