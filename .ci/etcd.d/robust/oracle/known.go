package main

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// misleadsEtcd reports whether a branch can put and delete one key in a way that etcd may overlook: the delete is nested, or
// its range has no end. Grove refuses all these. etcd writes the key twice in one revision, or panics.
func misleadsEtcd(txn *pb.TxnRequest) (misleads bool) {
	for _, t := range inside[*pb.TxnRequest](txn.ProtoReflect()) {
		for _, branch := range [][]*pb.RequestOp{t.Success, t.Failure} {
			for i, op := range branch {
				others := &pb.TxnRequest{Success: slices.Delete(slices.Clone(branch), i, i+1)}
				for _, d := range inside[*pb.DeleteRangeRequest](op.ProtoReflect()) {
					endless := string(d.RangeEnd) == "\x00"
					for _, put := range inside[*pb.PutRequest](others.ProtoReflect()) {
						from := bytes.Compare(put.Key, d.Key)
						deleted := from == 0 || from > 0 && (endless || bytes.Compare(put.Key, d.RangeEnd) < 0)
						misleads = misleads || deleted && (endless || op.GetRequestTxn() != nil)
					}
				}
			}
		}
	}
	return misleads
}

// sortedBeforeLimit gives an order to a range with a limit and a target. Without one, etcd sorts only the first keys.
func sortedBeforeLimit(r *pb.RangeRequest) *pb.RangeRequest {
	if r.Limit > 0 && r.SortTarget != pb.RangeRequest_KEY && r.SortOrder == pb.RangeRequest_NONE {
		r.SortOrder = pb.RangeRequest_ASCEND
	}
	return r
}

// streamable removes the options that only Grove's RangeStream has.
func streamable(r *pb.RangeRequest) *pb.RangeRequest {
	r.SortOrder, r.SortTarget, r.MinModRevision, r.MaxModRevision, r.MinCreateRevision, r.MaxCreateRevision = 0, 0, 0, 0, 0, 0
	return r
}

// dropLeases removes the leases from the ranges that a request wanted without values. etcd has left them out since 3.7.
func dropLeases(request, response proto.Message) {
	if !slices.ContainsFunc(inside[*pb.RangeRequest](request.ProtoReflect()), (*pb.RangeRequest).GetKeysOnly) {
		return
	}
	for _, r := range inside[*pb.RangeResponse](response.ProtoReflect()) {
		if !slices.ContainsFunc(r.Kvs, func(kv *mvccpb.KeyValue) bool { return len(kv.Value) > 0 }) {
			for _, kv := range r.Kvs {
				kv.Lease = 0
			}
		}
	}
}

// tooLarge returns the same error for a large request, whether gRPC or the server has refused it.
func tooLarge(err error) error {
	if strings.Contains(err.Error(), "grpc: received message larger than max") {
		return rpctypes.ErrGRPCRequestTooLarge
	}
	return err
}

// forbiddenAndInvalid reports whether Grove has named a missing right, and etcd a mistake in the request, which it seeks first.
func forbiddenAndInvalid(grove, etcd error) bool {
	return (errors.Is(grove, rpctypes.ErrGRPCPermissionDenied) || errors.Is(grove, rpctypes.ErrGRPCUserEmpty)) &&
		etcd != nil && status.Code(tooLarge(etcd)) == codes.InvalidArgument && !errors.Is(etcd, rpctypes.ErrGRPCUserEmpty)
}

// twoMistakes reports whether etcd has named a missing lease, and Grove a later mistake of the same request. Grove first tries
// a request at the member, which does not look at leases, if it has earlier revisions or the feature level is the last release's.
func twoMistakes(request proto.Message, grove, etcd error, oldLevel bool) bool {
	earlier := func(r *pb.RangeRequest) bool { return r.Revision > 0 }
	tried := oldLevel || slices.ContainsFunc(inside[*pb.RangeRequest](request.ProtoReflect()), earlier)
	return tried && errors.Is(etcd, rpctypes.ErrGRPCLeaseNotFound) &&
		(errors.Is(grove, rpctypes.ErrGRPCFutureRev) || errors.Is(grove, rpctypes.ErrGRPCCompacted) || errors.Is(grove, rpctypes.ErrGRPCKeyNotFound))
}

// inside returns the messages of a type among a message and those in it.
func inside[T any](m protoreflect.Message) (found []T) {
	visit(m, func(m protoreflect.Message) {
		if t, ok := m.Interface().(T); ok {
			found = append(found, t)
		}
	})
	return found
}
