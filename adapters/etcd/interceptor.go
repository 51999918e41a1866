package etcd

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/adapters/etcd/internal/metrics"
)

// interceptor counts the requests, and passes them to the redirector.
type interceptor struct {
	next   redirector
	counts *metrics.Calls
}

// announce gives each method of a server its series before the first call.
func (i interceptor) announce(server *grpc.Server) {
	for service, info := range server.GetServiceInfo() {
		for _, m := range info.Methods {
			i.counts.Of("/"+service+"/"+m.Name, m.IsClientStream, m.IsServerStream)
		}
	}
}

func (i interceptor) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (response any, err error) {
	method := i.counts.Of(info.FullMethod, false, false)
	defer func(began time.Duration) { method.End(began, err) }(method.Begin())
	return i.next.unary(ctx, request, info, handle)
}

func (i interceptor) stream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
	method := i.counts.Of(info.FullMethod, info.IsClientStream, true)
	defer func(began time.Duration) { method.End(began, err) }(method.Begin())
	return i.next.stream(service, stream, info, handle)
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
