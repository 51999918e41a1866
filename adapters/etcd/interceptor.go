package etcd

import (
	"context"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/metrics"
)

// interceptor counts the requests, and ends those that require a leader while this member has none.
type interceptor struct {
	monitor *cluster.Monitor
	counts  *metrics.Calls
}

// announce gives each method of a server its series before the first call.
func (i interceptor) announce(server *grpc.Server) {
	for service, info := range server.GetServiceInfo() {
		for _, m := range info.Methods {
			i.counts.Of("/"+service+"/"+m.Name, m.IsClientStream, m.IsServerStream)
		}
	}
}

func requiresLeader(ctx context.Context) bool {
	return slices.Contains(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey), rpctypes.MetadataHasLeader)
}

func (i interceptor) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (response any, err error) {
	method := i.counts.Of(info.FullMethod, false, false)
	defer func(began time.Duration) { method.End(began, err) }(method.Begin())
	if !i.monitor.HasLeader() && requiresLeader(ctx) {
		return nil, rpctypes.ErrGRPCNoLeader
	}
	return handle(ctx, request)
}

func (i interceptor) stream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
	method := i.counts.Of(info.FullMethod, info.IsClientStream, true)
	defer func(began time.Duration) { method.End(began, err) }(method.Begin())
	if !requiresLeader(stream.Context()) {
		return handle(service, stream)
	}
	// A stream may begin during an election: the watches of a leader that has died arrive just then, and their client gives
	// up on this error.
	led := i.monitor.Led()
	if led.Err() != nil {
		return rpctypes.ErrGRPCNoLeader
	}
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	defer context.AfterFunc(led, func() { cancel(rpctypes.ErrGRPCNoLeader) })()
	return handle(service, streamWithContext{stream, ctx})
}

type streamWithContext struct {
	grpc.ServerStream
	ctx context.Context
}

func (s streamWithContext) Context() context.Context { return s.ctx }

// chainUnary returns an interceptor that calls outer, which calls inner.
func chainUnary(outer, inner grpc.UnaryServerInterceptor) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		return outer(ctx, request, info, func(ctx context.Context, request any) (any, error) { return inner(ctx, request, info, handle) })
	}
}

// chainStream is chainUnary for streams.
func chainStream(outer, inner grpc.StreamServerInterceptor) grpc.StreamServerInterceptor {
	return func(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		return outer(service, stream, info, func(service any, stream grpc.ServerStream) error { return inner(service, stream, info, handle) })
	}
}
