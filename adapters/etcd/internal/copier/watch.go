package copier

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// maxPending is the number of bytes of events from which on a watch reads no more, until the copy has taken them.
const maxPending = 4 << 20

// compactedError says that a watch cannot begin before a revision.
type compactedError struct{ oldest int64 }

func (e compactedError) Error() string {
	return fmt.Sprintf("etcd has compacted the revisions before %d", e.oldest)
}

// watch delivers the events of all keys, in whole revisions. It connects again when it must.
type watch struct {
	events chan []*mvccpb.Event // has all that have come since the last receive
	failed chan error           // gets the error that ends the watch, after its events

	cancel  context.CancelFunc
	running sync.WaitGroup
}

// watch begins a watch at a revision. The caller closes it.
func (s side) watch(ctx context.Context, start int64) *watch {
	w := &watch{events: make(chan []*mvccpb.Event), failed: make(chan error, 1)}
	ctx, w.cancel = context.WithCancel(ctx)
	responses := make(chan *pb.WatchResponse)
	var err error
	w.running.Go(func() {
		defer close(responses)
		err = s.receive(ctx, start, responses)
	})
	w.running.Go(func() {
		w.gather(ctx, responses)
		for range responses { // until err is set
		}
		w.failed <- err
	})
	return w
}

func (w *watch) close() {
	w.cancel()
	w.running.Wait()
}

// gather joins the responses, because etcd sends one for each revision. It ends when all are delivered, or with ctx.
func (w *watch) gather(ctx context.Context, responses <-chan *pb.WatchResponse) {
	var pending []*mvccpb.Event
	for size := 0; responses != nil || len(pending) > 0; {
		in, out := responses, w.events
		if len(pending) == 0 {
			out = nil
		} else if size >= maxPending {
			in = nil
		}
		select {
		case response, open := <-in:
			if !open {
				responses = nil
			}
			pending, size = append(pending, response.GetEvents()...), size+proto.Size(response)
		case out <- pending:
			pending, size = nil, 0
		case <-ctx.Done():
			return
		}
	}
}

// receive sends the responses that have events. It returns when ctx ends, or if the store stays unavailable.
func (s side) receive(ctx context.Context, start int64, to chan<- *pb.WatchResponse) error {
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	for seen := time.Now(); ; {
		connected, err := s.receiveOnce(ctx, &start, to)
		if connected {
			seen = time.Now()
		}
		if _, compacted := err.(compactedError); compacted {
			return err
		}
		if err = (sideError{s.name, status.Convert(err)}); !retry(ctx, err, seen) {
			return err
		}
		if _, err := s.header(ctx); err != nil { // this logs in again if etcd has forgotten the token
			return err
		}
	}
}

func (s side) receiveOnce(ctx context.Context, start *int64, to chan<- *pb.WatchResponse) (connected bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewWatchClient(s.conn).Watch(ctx, anySize)
	if err != nil {
		return false, err
	}
	create := &pb.WatchCreateRequest{Key: everything, RangeEnd: everything, StartRevision: *start}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}) // Recv has the error
	for ; ; connected = true {
		response, err := stream.Recv()
		switch {
		case err != nil:
			return connected, err
		case response.GetCompactRevision() != 0:
			return connected, compactedError{response.GetCompactRevision()}
		case response.GetCanceled():
			return connected, status.Error(codes.Unavailable, "the watch was canceled: "+cmp.Or(response.GetCancelReason(), "no reason was given"))
		case len(response.GetEvents()) == 0:
			continue
		}
		*start = revisionOf(response.Events[len(response.Events)-1]) + 1
		select {
		case to <- response:
		case <-ctx.Done():
			return connected, ctx.Err()
		}
	}
}

func revisionOf(event *mvccpb.Event) int64 { return event.GetKv().GetModRevision() }

// firstRevision returns how many of the first events have the same revision.
func firstRevision(events []*mvccpb.Event) (n int) {
	for n < len(events) && revisionOf(events[n]) == revisionOf(events[0]) {
		n++
	}
	return n
}
