// Package kv is etcd's KV service: ranges, puts, deletes, transactions and compaction.
//
// Reads come from the mirror. A write is evaluated in the mirror first. The service then sends one multi, which checks
// everything that has decided what to write. If a check fails, it brings the mirror up to date and evaluates again. After
// success it waits for the feed, and evaluates once more at the revision before the write to get the response.
package kv

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/mirror"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

const (
	maxAttempts = 100     // of one write
	chunkBytes  = 1 << 20 // of the values in one message of RangeStream
)

var errConflict = status.Error(codes.Aborted, "etcdserver: other clients keep changing the keys that the request depends on")

// Service implements pb.KVServer.
type Service struct {
	pb.UnimplementedKVServer
	store   *store.Store
	cluster *cluster.Monitor
	traffic traffic
}

// New returns the service for a store.
func New(s *store.Store, monitor *cluster.Monitor) *Service {
	return &Service{store: s, cluster: monitor, traffic: newTraffic()}
}

// Range implements pb.KVServer.
func (s *Service) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	err := checkRange(r)
	if err == nil && (!r.GetSerializable() || r.GetRevision() > s.store.Mirror.Revision()) {
		err = s.sync(ctx)
	}
	if err != nil {
		return nil, err
	}
	var selected selection
	var newest int64
	for call := client.CallOf(ctx); ; {
		s.store.Mirror.Read(func(view mirror.View) {
			at := r.GetRevision()
			if newest = view.Revision(); at <= 0 {
				at = newest
			}
			if err = checkRevision(view, at); err == nil {
				selected = selectValues(r, view.Values(sdk.KeySpan{Start: string(r.GetKey()), End: string(r.GetRangeEnd())}, at))
			}
		})
		if err != nil {
			return nil, err
		}
		size := selected.size(r)
		if call.TryReserve(size) {
			break
		}
		selected = selection{} // a call that waits holds nothing
		if err := call.Reserve(ctx, size); err != nil {
			return nil, err
		}
	}
	response := selected.response(r)
	response.Header = s.cluster.Header(newest)
	return response, nil
}

func (s *Service) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	_, err := s.store.Sync(ctx)
	return err
}

// RangeStream implements pb.KVServer.
func (s *Service) RangeStream(r *pb.RangeRequest, stream grpc.ServerStreamingServer[pb.RangeStreamResponse]) error {
	last, err := s.Range(stream.Context(), r)
	if err != nil {
		return err
	}
	for size, end := 0, 0; end < len(last.Kvs)-1; {
		size += len(last.Kvs[end].GetKey()) + len(last.Kvs[end].GetValue())
		if end++; size < chunkBytes {
			continue
		}
		if err := stream.Send(&pb.RangeStreamResponse{RangeResponse: &pb.RangeResponse{Kvs: last.Kvs[:end]}}); err != nil {
			return err
		}
		last.Kvs, size, end = last.Kvs[end:], 0, 0
	}
	return stream.Send(&pb.RangeStreamResponse{RangeResponse: last})
}

// Put implements pb.KVServer.
func (s *Service) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	txn, err := s.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: r}}}})
	if err != nil {
		return nil, err
	}
	response := txn.Responses[0].GetResponsePut()
	response.Header = txn.Header
	return response, nil
}

// DeleteRange implements pb.KVServer.
func (s *Service) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	txn, err := s.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}}})
	if err != nil {
		return nil, err
	}
	response := txn.Responses[0].GetResponseDeleteRange()
	response.Header = txn.Header
	return response, nil
}

// Txn implements pb.KVServer.
func (s *Service) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	if proto.Size(r) > MaxRequestBytes {
		s.store.RefuseLarge(firstPut(r))
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	if err := checkRequest(r); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	t := transaction{request: r, call: client.CallOf(ctx), traffic: s.traffic, current: isSerializable(r)}
	t.planner = planner{store: s.store, rights: auth.CallerOf(ctx).Rights()}
	for attempt := range maxAttempts {
		response, err := t.attempt(ctx, attempt > 0)
		if err != nil {
			return nil, err
		}
		if response != nil {
			response.Header = s.cluster.Header(response.Header.Revision)
			return response, nil
		}
	}
	return nil, errConflict
}

// Compact implements pb.KVServer.
func (s *Service) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	err := s.store.Update(ctx, func(root *store.Root) error {
		switch revision := r.GetRevision(); {
		case revision == 0 && root.Compacted == 0:
			return store.ErrUnchanged
		case revision <= root.Compacted && root.Compacted <= root.Revision:
			return rpctypes.ErrGRPCCompacted
		case revision > root.Revision:
			return rpctypes.ErrGRPCFutureRev
		}
		root.Compacted = r.GetRevision()
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.store.Mirror.Compact(r.GetRevision())
	return &pb.CompactionResponse{Header: s.cluster.Header(s.store.Mirror.Revision())}, nil
}
