package client

import (
	"context"
	"runtime/debug"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var errPanic = status.Error(codes.Internal, "etcdserver: the request has met a bug, which the server has logged")

// Catch passes a panic to fail as an error, so that it ends the call and not the server's process. Each goroutine that works
// for a call defers it.
func (c *Call) Catch(fail func(error)) {
	if cause := recover(); cause != nil {
		c.all.log.Error("a request of etcd's clients has crashed", "method", c.method, "panic", cause, "stack", string(debug.Stack()))
		fail(errPanic)
	}
}

// CatchUnary returns an interceptor that catches the panics of another one, and of its handler.
func CatchUnary(next grpc.UnaryServerInterceptor) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (_ any, err error) {
		defer CallOf(ctx).Catch(func(caught error) { err = caught })
		return next(ctx, request, info, handle)
	}
}

// CatchStream is CatchUnary for streams.
func CatchStream(next grpc.StreamServerInterceptor) grpc.StreamServerInterceptor {
	return func(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
		defer CallOf(stream.Context()).Catch(func(caught error) { err = caught })
		return next(service, stream, info, handle)
	}
}
