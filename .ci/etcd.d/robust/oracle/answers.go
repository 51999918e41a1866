package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// answer is the response to a request, or its error.
type answer struct {
	response proto.Message
	err      error
}

// call sends one request. It joins the parts of a response that the server streams.
func (s *server) call(ctx context.Context, user, action string, request proto.Message) answer {
	ctx, cancel := context.WithCancel(s.as(ctx, user))
	defer cancel()
	m := method(action)
	stream, err := s.conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: m.IsStreamingClient()},
		fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name()))
	if err != nil {
		return answer{err: err}
	}
	_ = stream.SendMsg(inflate(request)) // RecvMsg has the reason of a failure
	whole := newMessage(m.Output())
	for {
		part := newMessage(m.Output())
		if err := stream.RecvMsg(part); errors.Is(err, io.EOF) {
			dropLeases(request, whole)
			return answer{response: whole}
		} else if err != nil {
			return answer{err: err}
		}
		if proto.Merge(whole, part); m.IsStreamingClient() {
			return answer{response: whole}
		}
	}
}

func unavailable(err error) bool { return status.Code(err) == codes.Unavailable }

// revision returns that of the header, or 0.
func (a answer) revision() int64 {
	if r, ok := a.response.(interface{ GetHeader() *pb.ResponseHeader }); ok {
		return r.GetHeader().GetRevision()
	}
	return 0
}

// String returns all that must be the same on both sides.
func (a answer) String() string {
	if a.err != nil {
		s := status.Convert(tooLarge(a.err))
		return fmt.Sprintf("%v: %s", s.Code(), s.Message())
	}
	return describe(a.response)
}

// describe returns the text of a message without what depends on the cluster, the time or chance.
func describe(m proto.Message) string {
	m = rewrite(m, func(name string, value any) any {
		if data, ok := value.([]byte); ok && len(data) > 1000 {
			return fmt.Appendf(nil, "%s%d, crc %x", bigPrefix, len(data), crc32.ChecksumIEEE(data))
		}
		if name == "cluster_id" || name == "member_id" || name == "raft_term" || name == "authRevision" { // only whether it is set
			return uint64(1)
		}
		return value
	})
	switch r := m.(type) {
	case *pb.LeaseLeasesResponse:
		slices.SortFunc(r.Leases, func(a, b *pb.LeaseStatus) int { return cmp.Compare(a.ID, b.ID) })
	case *pb.LeaseTimeToLiveResponse:
		slices.SortFunc(r.Keys, bytes.Compare)
		if passed := r.GrantedTTL - r.TTL; r.TTL > 0 && passed >= 0 && passed < 3600 {
			r.TTL = r.GrantedTTL
		}
	}
	return text(m)
}

// mayBeStale reports whether a member of etcd can answer a request without the latest writes at the others.
func mayBeStale(request proto.Message) (stale bool) {
	visit(request.ProtoReflect(), func(m protoreflect.Message) {
		switch r := m.Interface().(type) {
		case *pb.RangeRequest:
			stale = stale || r.Serializable
		case *pb.TxnRequest:
			stale = stale || len(r.Success)+len(r.Failure) == 0
		case *pb.LeaseLeasesRequest, *pb.LeaseTimeToLiveRequest, *pb.LeaseKeepAliveRequest:
			stale = true
		}
	})
	return stale
}
