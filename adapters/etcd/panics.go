package etcd

import (
	"context"
	"log/slog"
	"runtime/debug"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var errPanic = status.Error(codes.Internal, "etcdserver: the request has met a bug, which the server has logged")

// catcher ends a call whose handler panics, so that the server's process goes on.
type catcher struct{ log *slog.Logger }

// catch must be deferred.
func (c catcher) catch(method string, err *error) {
	if cause := recover(); cause != nil {
		c.log.Error("a request of etcd's clients has crashed", "method", method, "panic", cause, "stack", string(debug.Stack()))
		*err = errPanic
	}
}

// unary returns an interceptor that catches the panics of another one, and of its handler.
func (c catcher) unary(next grpc.UnaryServerInterceptor) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (_ any, err error) {
		defer c.catch(info.FullMethod, &err)
		return next(ctx, request, info, handle)
	}
}

// stream is unary for streams.
func (c catcher) stream(next grpc.StreamServerInterceptor) grpc.StreamServerInterceptor {
	return func(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
		defer c.catch(info.FullMethod, &err)
		return next(service, stream, info, handle)
	}
}
