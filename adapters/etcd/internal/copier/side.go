package copier

import (
	"context"
	"errors"
	"math"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	// etcd counts all remaining keys for each page, so pages grow from firstPageKeys to about pageBytes.
	firstPageKeys = 200
	maxPageKeys   = 50_000
	pageBytes     = 16 << 20

	callTimeout = time.Minute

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

// header returns the header of a linearizable read. The member has applied all earlier writes then.
func (s side) header(ctx context.Context) (*pb.ResponseHeader, error) {
	response := new(pb.RangeResponse)
	err := s.ask(ctx, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: everything, CountOnly: true}, response)
	return response.GetHeader(), err
}

func (s side) revision(ctx context.Context) (int64, error) {
	header, err := s.header(ctx)
	return header.GetRevision(), err
}

// count returns the number of keys at a revision.
func (s side) count(ctx context.Context, revision int64) (int, error) {
	response := new(pb.RangeResponse)
	request := &pb.RangeRequest{Key: everything, RangeEnd: everything, Revision: revision, CountOnly: true}
	err := s.ask(ctx, pb.KV_Range_FullMethodName, request, response)
	return int(response.GetCount()), err
}

// timeToLive returns the seconds of a lease. GrantedTTL is 0 for an unknown lease.
func (s side) timeToLive(ctx context.Context, id int64) (*pb.LeaseTimeToLiveResponse, error) {
	response := new(pb.LeaseTimeToLiveResponse)
	return response, s.ask(ctx, pb.Lease_LeaseTimeToLive_FullMethodName, &pb.LeaseTimeToLiveRequest{ID: id}, response)
}

// leases returns the IDs of all leases.
func (s side) leases(ctx context.Context) (map[int64]bool, error) {
	if _, err := s.header(ctx); err != nil { // etcd lists what one member has
		return nil, err
	}
	response, ids := new(pb.LeaseLeasesResponse), map[int64]bool{}
	err := s.ask(ctx, pb.Lease_LeaseLeases_FullMethodName, new(pb.LeaseLeasesRequest), response)
	for _, entry := range response.GetLeases() {
		ids[entry.GetID()] = true
	}
	return ids, err
}

// cursor goes through all keys of one revision in their order.
type cursor struct {
	side    side
	request *pb.RangeRequest // for the next page; nil after the last
	total   int64            // of the keys; 0 before the first page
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
		c.total = max(c.total, response.GetCount())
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

// sideError is an error of one of the stores.
type sideError struct {
	side   string
	status *status.Status
}

func (e sideError) Error() string { return e.side + ": " + e.status.Message() }

func codeOf(err error) codes.Code {
	if e, ok := errors.AsType[sideError](err); ok {
		return e.status.Code()
	}
	return status.Code(err)
}

// isCompacted reports whether a store has refused to read a revision that it no longer has.
func isCompacted(err error) bool { return isRefusal(err, rpctypes.ErrGRPCCompacted) }

// isRefusal reports whether a store has answered with one of etcd's errors.
func isRefusal(err, refusal error) bool {
	e, ok := errors.AsType[sideError](err)
	return ok && e.status.Message() == status.Convert(refusal).Message()
}
