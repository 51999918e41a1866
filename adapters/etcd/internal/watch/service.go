// Package watch is etcd's Watch service.
//
// Each stream has two goroutines. One receives requests, and ends when the stream does. The handler does everything else, so
// a progress message always follows the events up to its revision.
package watch

import (
	"context"
	"errors"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/events"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
)

// Service implements pb.WatchServer.
type Service struct {
	pb.UnimplementedWatchServer
	Hub      *events.Hub
	Store    *store.Store
	Cluster  *cluster.Monitor
	Progress time.Duration // between two progress messages for a watcher that asks for them

	FragmentBytes int // about the size of the parts of a response, for a watcher that accepts them
}

// Watch implements pb.WatchServer.
func (s *Service) Watch(connection grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse]) error {
	ctx, fail := context.WithCancelCause(connection.Context())
	defer fail(nil)
	requests := make(chan *pb.WatchRequest)
	go func() {
		defer client.CallOf(ctx).Catch(fail)
		if err := receive(ctx, connection, requests); !errors.Is(err, io.EOF) { // the watchers outlast the last request
			fail(err)
		}
	}()
	w := newStream(ctx, s, connection.Send)
	defer w.subscriber.Close()
	tick := time.NewTicker(s.Progress)
	defer tick.Stop()
	for {
		var err error
		select {
		case request := <-requests:
			err = w.handle(ctx, request)
		case <-w.subscriber.Wake():
			err = w.deliver(ctx)
		case <-w.rights.Replaced:
			err = w.dropForbidden(ctx, nil)
		case <-tick.C:
			err = w.notifyIdle()
		case <-ctx.Done():
			err = store.Failure(context.Cause(ctx))
		}
		if err == nil {
			err = w.answerProgress()
		}
		if err != nil {
			return err
		}
	}
}

func receive(ctx context.Context, from grpc.BidiStreamingServer[pb.WatchRequest, pb.WatchResponse], to chan<- *pb.WatchRequest) error {
	for {
		request, err := from.Recv()
		if err != nil {
			return err
		}
		select {
		case to <- request:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
