package copier

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	// etcd counts all remaining keys for each page, so pages grow from firstPageKeys to about pageBytes.
	firstPageKeys = 200
	maxPageKeys   = 50_000
	pageBytes     = 16 << 20

	retryPause = 250 * time.Millisecond
	retryTime  = 10 * time.Second // for which a store may be unavailable, as during an election
)

var anySize = grpc.MaxCallRecvMsgSize(math.MaxInt32)

// everything is the key and the end of a range with all keys.
var everything = []byte{0}

// side is one of the two stores.
type side struct {
	name string
	conn grpc.ClientConnInterface
}

func (s side) call(ctx context.Context, method string, request, response proto.Message) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := s.conn.Invoke(ctx, method, request, response, anySize); err != nil {
		return sideError{s.name, status.Convert(err)}
	}
	return nil
}

// ask is call for a request that may be repeated.
func (s side) ask(ctx context.Context, method string, request, response proto.Message) error {
	for began := time.Now(); ; {
		if err := s.call(ctx, method, request, response); !retry(ctx, err, began) {
			return err
		}
	}
}

// retry reports whether a request should be sent again, after a pause.
func retry(ctx context.Context, err error, began time.Time) bool {
	if codeOf(err) != codes.Unavailable || time.Since(began) > retryTime {
		return false
	}
	select {
	case <-time.After(retryPause):
		return true
	case <-ctx.Done():
		return false
	}
}

func (s side) revision(ctx context.Context) (int64, error) {
	response := new(pb.RangeResponse)
	err := s.ask(ctx, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: everything, CountOnly: true}, response)
	return response.GetHeader().GetRevision(), err
}

// cursor goes through all keys of one revision in their order.
type cursor struct {
	side    side
	request *pb.RangeRequest // for the next page; nil after the last
	page    []*mvccpb.KeyValue
	current *mvccpb.KeyValue // nil after the last key
}

func (s side) keys(revision int64) *cursor {
	return &cursor{side: s, request: &pb.RangeRequest{Key: everything, RangeEnd: everything, Revision: revision, Limit: firstPageKeys}}
}

// next moves to the next key, and reports whether there is one. It stores an error in failure, unless there is one already.
func (c *cursor) next(ctx context.Context, failure *error) bool {
	if c.current = nil; len(c.page) == 0 && c.request != nil && *failure == nil {
		response := new(pb.RangeResponse)
		*failure = c.side.ask(ctx, pb.KV_Range_FullMethodName, c.request, response)
		if c.page = response.GetKvs(); response.GetMore() && len(c.page) > 0 {
			c.request.Key = []byte(string(c.page[len(c.page)-1].GetKey()) + "\x00")
			c.request.Limit = min(max(c.request.Limit*pageBytes/int64(proto.Size(response)), 1), maxPageKeys)
		} else {
			c.request = nil
		}
	}
	if len(c.page) > 0 {
		c.current, c.page = c.page[0], c.page[1:]
	}
	return c.current != nil
}

// watch sends the events of all keys from a revision on. It returns when ctx ends, or if the store stays unavailable.
func (s side) watch(ctx context.Context, start int64, to chan<- []*mvccpb.Event) error {
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	for seen := time.Now(); ; {
		connected, err := s.watchOnce(ctx, &start, to)
		if connected {
			seen = time.Now()
		}
		if _, known := err.(sideError); !known {
			err = sideError{s.name, status.Convert(err)}
		}
		if !retry(ctx, err, seen) {
			return err
		}
	}
}

func (s side) watchOnce(ctx context.Context, start *int64, to chan<- []*mvccpb.Event) (connected bool, err error) {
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
			return connected, errCompacted
		case response.GetCanceled():
			return connected, fmt.Errorf("the watch was canceled: %s", cmp.Or(response.GetCancelReason(), "no reason was given"))
		case len(response.GetEvents()) == 0:
			continue
		}
		select {
		case to <- response.Events:
			*start = response.Events[len(response.Events)-1].GetKv().GetModRevision() + 1
		case <-ctx.Done():
			return connected, ctx.Err()
		}
	}
}
